//! Drills for drift in a file, a unit, a package and a sysctl.
//!
//! `drift-check` must show the drift, and `apply` must repair it without touching anything else. An
//! inventory change that is not yet applied must be reported separately from drift.

use std::collections::BTreeSet;

use super::idempotent::unit_start_times;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::HOSTS;
use crate::operator_dir::plan_counts;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Quick,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill("drift-file", "exit 2, diff shown, repaired", |s| detect_and_repair(s, &FILE)),
    drill("drift-unit", "exit 2, named, repaired", |s| detect_and_repair(s, &UNIT)),
    Drill {
        tier: Tier::Full,
        ..drill("drift-package", "exit 2, named, repaired", |s| detect_and_repair(s, &PACKAGE))
    },
    Drill {
        tier: Tier::Full,
        ..drill("drift-sysctl", "exit 2, diff shown, repaired", |s| detect_and_repair(s, &SYSCTL))
    },
    drill("pending-configuration", "exit 3, 2 with drift", check_pending_change),
];

/// One kind of drift, and how it must be reported and repaired.
struct DriftCase {
    host: &'static str,
    drift_script: &'static str,
    /// Strings that must all appear in the output of `drift-check`.
    expected_output: &'static [&'static str],
    /// The maximum number of planned changes: the resource itself, plus any unit that it notifies.
    max_changes: usize,
    verify_script: &'static str,
    /// The unit that the repair may start or restart.
    unit: Option<&'static str>,
    /// The path prefixes under which the repair may write.
    writable_paths: &'static [&'static str],
}

const FILE: DriftCase = DriftCase {
    host: "node2",
    drift_script: "echo 'server 203.0.113.7 # drill-was-here' >>/etc/chrony/conf.d/hacluster.conf",
    expected_output: &["node2", "/etc/chrony/conf.d/hacluster.conf", "-server 203.0.113.7 # drill-was-here"],
    max_changes: 2,
    verify_script: "! grep -q drill-was-here /etc/chrony/conf.d/hacluster.conf && systemctl is-active chrony",
    unit: Some("chrony.service"),
    writable_paths: &["/etc/chrony/conf.d"],
};

const UNIT: DriftCase = DriftCase {
    host: "node3",
    drift_script: "systemctl stop chrony",
    expected_output: &["node3", "chrony.service"],
    max_changes: 1,
    verify_script: "systemctl is-active chrony",
    unit: Some("chrony.service"),
    writable_paths: &[],
};

const PACKAGE: DriftCase = DriftCase {
    host: "nas",
    drift_script: "dpkg --remove etcd-client >/dev/null",
    expected_output: &["nas", "etcd-client"],
    max_changes: 1,
    verify_script: "dpkg-query -W -f '${db:Status-Status}' etcd-client | grep -qx installed",
    unit: None,
    writable_paths: &["/usr/bin", "/usr/share", "/etc/ld.so.cache"],
};

const SYSCTL: DriftCase = DriftCase {
    host: "node1",
    drift_script: "sysctl -qw net.ipv4.tcp_keepalive_time=7100",
    expected_output: &["node1", "net.ipv4.tcp_keepalive_time", "7100"],
    max_changes: 1,
    verify_script: "test $(sysctl -n net.ipv4.tcp_keepalive_time) = 60",
    unit: None,
    writable_paths: &[],
};

fn detect_and_repair(stage: &mut Stage, case: &DriftCase) -> Result<String> {
    let units = unit_start_times(stage)?;
    stage.lab.sh(case.host, case.drift_script)?;
    let paths = list_files(stage)?;
    let checked = stage.expect(2, &["drift-check"])?;
    for expected in case.expected_output {
        ensure!(
            checked.stdout.contains(expected),
            "drift-check does not show '{expected}': {}",
            checked.describe()
        );
    }
    let planned = plan_counts(&stage.expect(2, &["plan", "--detailed-exitcode"])?.stdout)?;
    let changes: usize = planned.into_iter().flatten().sum();
    ensure!(
        (1..=case.max_changes).contains(&changes),
        "{changes} changes planned instead of {}",
        case.max_changes
    );
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.lab.sh(case.host, case.verify_script).map_err(|why| format!("not repaired: {why}"))?;
    ensure_nothing_else_changed(stage, case, &paths, &units)?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    Ok(format!("named, {changes} change, repaired in {:.1} s", applied.took.as_secs_f64()))
}

/// Lists the configuration and program files of all hosts, as lines of host, ctime and path.
fn list_files(stage: &Stage) -> Result<BTreeSet<String>> {
    let outputs = stage.lab.on_all(&HOSTS, "find /etc /usr /srv /root /opt -xdev -printf '%C@ %p\\n'")?;
    let lines =
        HOSTS.iter().zip(&outputs).flat_map(|(h, text)| text.lines().map(move |l| format!("{h} {l}")));
    Ok(lines.collect())
}

fn ensure_nothing_else_changed(
    stage: &Stage,
    case: &DriftCase,
    paths: &BTreeSet<String>,
    units: &[String],
) -> Result {
    let now = list_files(stage)?;
    let is_allowed = |line: &&String| {
        let mut fields = line.splitn(3, ' ');
        let (host, path) = (fields.next(), fields.nth(1).unwrap_or_default());
        host == Some(case.host) && case.writable_paths.iter().any(|w| path.starts_with(w))
    };
    let others: Vec<&String> = paths.symmetric_difference(&now).filter(|l| !is_allowed(l)).collect();
    ensure!(others.is_empty(), "mending also wrote {others:?}");
    let now = unit_start_times(stage)?;
    for (host, (before, after)) in HOSTS.iter().zip(units.iter().zip(&now)) {
        for (old_state, new_state) in before.split("\n\n").zip(after.split("\n\n")) {
            let is_repaired_unit = *host == case.host && case.unit.is_some_and(|u| old_state.contains(u));
            ensure!(
                old_state == new_state || is_repaired_unit,
                "mending also started a unit of {host}:\n{old_state}\n{new_state}"
            );
        }
    }
    Ok(())
}

/// Checks that `drift-check` exits with 3 for an unapplied inventory change, and with 2 if there is
/// also drift. In the second case it must list both.
fn check_pending_change(stage: &mut Stage) -> Result<String> {
    let edited = stage.workdir.fresh_clone(&stage.lab)?;
    edited.edit("preset  = \"fast\"", "preset  = \"fast\"\nmax_connections = 120")?;
    let original = std::mem::replace(&mut stage.workdir, edited);
    let result = ensure_pending_change_reported(stage);
    stage.workdir = original;
    let reverted = stage.lab.sh("node1", "sysctl -qw net.ipv4.tcp_keepalive_time=60");
    let summary = result?;
    reverted?;
    stage.expect_converged()?;
    Ok(summary)
}

fn ensure_pending_change_reported(stage: &mut Stage) -> Result<String> {
    let checked = stage.expect(3, &["drift-check"])?;
    ensure!(
        checked.stdout.contains("max_connections"),
        "drift-check does not name the change: {}",
        checked.describe()
    );
    stage.expect(2, &["plan", "--detailed-exitcode"])?;
    stage.expect(0, &["plan"])?;
    stage.lab.sh("node1", SYSCTL.drift_script)?;
    let both = stage.expect(2, &["drift-check"])?;
    let expected = ["max_connections", "net.ipv4.tcp_keepalive_time"];
    ensure!(expected.iter().all(|l| both.stdout.contains(l)), "not both lists: {}", both.describe());
    Ok("exit 3; with a drift beside it exit 2, both listed".to_owned())
}
