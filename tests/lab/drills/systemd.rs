//! Drill that checks that querying systemd directly gives the same facts as `systemctl show`.

use hacluster::facts::{Needs, parse, probe_body};
use hacluster::resource::PRELUDE;

use crate::command::{Result, ensure};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "systemd-answers",
    cases: &[],
    tier: Tier::Quick,
    ground: Ground::Applied,
    disturbs: false,
    expected: "as systemctl show says",
    run: same_answers,
}];

/// The units to compare: one with drop-ins, a template instance, a masked unit, an alias, two that
/// are not services, and a missing unit.
const UNITS: [&str; 7] = [
    "patroni.service",
    "etcd-patroni@node1.service",
    "etcd.service",
    "sshd.service",
    "multi-user.target",
    "dbus.socket",
    "1-is-missing.service",
];
const NONCE: &str = "b7c1e0";

pub(super) fn same_answers(stage: &mut Stage) -> Result<String> {
    let needs = Needs { units: UNITS.map(str::to_owned).into(), ..Needs::default() };
    let probe = probe_body(&needs, NONCE);
    let without = |way: &str| -> Result<_> {
        ensure!(probe.contains(way), "the probe knows no {way}");
        let said = stage.lab.sh("node1", &probe.replace(way, "missing"))?;
        Ok(parse(&said, &needs, NONCE).map_err(|error| error.to_string())?.units)
    };
    let (direct, shown) = (without("systemctl")?, without("/run/systemd/private")?);
    ensure!(direct.values().all(|unit| unit.present().is_some()), "systemd did not tell all: {direct:#?}");
    ensure!(direct == shown, "systemd says {direct:#?}, and systemctl {shown:#?}");
    only_loaded(stage)?;
    Ok(format!("{} units alike", direct.len()))
}

/// Checks the query that precedes starting several units together, which must not make systemd load
/// them.
fn only_loaded(stage: &Stage) -> Result {
    let ask =
        "systemctl() { :; }; hac_show=loaded; hac_ask 1-is-missing.service dbus.socket; echo $hac_answer";
    let said = stage.lab.sh("node1", &format!("{PRELUDE}\n{ask}"))?;
    ensure!(said.contains("ActiveState=inactive Id=dbus.socket "), "systemd says '{said}'");
    Ok(())
}
