//! Drill that checks that querying systemd directly gives the same facts as `systemctl show`.

use hacluster::facts::{Needs, parse_facts, probe_body};
use hacluster::resource::PRELUDE;

use crate::command::{Result, ensure};
use crate::runner::{Drill, Tier};
use crate::stage::{Stage, StartState};

pub const DRILLS: &[Drill] = &[Drill {
    name: "systemd-answers",
    cases: &[],
    tier: Tier::Quick,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "as systemctl show says",
    run: compare_with_systemctl,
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

pub(super) fn compare_with_systemctl(stage: &mut Stage) -> Result<String> {
    let needs = Needs { units: UNITS.map(str::to_owned).into(), ..Needs::default() };
    let probe = probe_body(&needs, NONCE);
    let probe_without = |method: &str| -> Result<_> {
        ensure!(probe.contains(method), "the probe knows no {method}");
        let output = stage.lab.sh("node1", &probe.replace(method, "missing"))?;
        Ok(parse_facts(&output, &needs, NONCE).map_err(|error| error.to_string())?.units)
    };
    let (direct, via_systemctl) = (probe_without("systemctl")?, probe_without("/run/systemd/private")?);
    ensure!(direct.values().all(|unit| unit.present().is_some()), "systemd did not tell all: {direct:#?}");
    ensure!(direct == via_systemctl, "systemd says {direct:#?}, and systemctl {via_systemctl:#?}");
    check_loaded_units_query(stage)?;
    Ok(format!("{} units alike", direct.len()))
}

/// Checks the query that precedes starting several units together, which must not make systemd load
/// them.
fn check_loaded_units_query(stage: &Stage) -> Result {
    let query =
        "systemctl() { :; }; hac_show=loaded; hac_ask 1-is-missing.service dbus.socket; echo $hac_answer";
    let output = stage.lab.sh("node1", &format!("{PRELUDE}\n{query}"))?;
    ensure!(output.contains("ActiveState=inactive Id=dbus.socket "), "systemd says '{output}'");
    Ok(())
}
