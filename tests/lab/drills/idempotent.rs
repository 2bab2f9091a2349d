//! Drills for idempotence: a second apply changes nothing, even from another operator's directory.

use crate::cluster::parse_json;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::HOSTS;
use crate::operator_dir::plan_counts;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "second-apply",
        cases: &[],
        tier: Tier::Quick,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected: "0 changes, exit 0, every step",
        run: second_apply,
    },
    Drill {
        name: "fresh-clone",
        cases: &[],
        tier: Tier::Quick,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected: "0 changes with only the secrets",
        run: fresh_clone,
    },
];

/// Checks that a second apply plans no changes and, according to systemd, restarts no unit.
fn second_apply(stage: &mut Stage) -> Result<String> {
    let before = unit_start_times(stage)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let change_counts = plan_counts(&applied.stdout)?;
    ensure!(change_counts.is_none_or(|c| c == [0; 3]), "the second apply had a plan of {change_counts:?}");
    let planned = stage.expect_converged()?;
    let after = unit_start_times(stage)?;
    ensure!(before == after, "units were started again:\nbefore {before:?}\nafter {after:?}");
    let total = count_ledger_resources(stage)?;
    ensure_json_plan_empty(stage)?;
    let seconds = (applied.took.as_secs_f64(), planned.took.as_secs_f64());
    Ok(format!("0 of {total} resources; apply {:.2} s, plan {:.2} s", seconds.0, seconds.1))
}

/// Returns the number of distinct resources in the hosts' ledgers.
fn count_ledger_resources(stage: &Stage) -> Result<usize> {
    let mut ids = std::collections::BTreeSet::new();
    for ledger in stage.lab.on_all(&HOSTS, "cat /var/lib/hacluster/ledger.json")? {
        let resources = parse_json(&ledger)?["resources"].as_object().cloned().unwrap_or_default();
        ids.extend(resources.into_iter().map(|(id, _)| id));
    }
    ensure!(ids.len() > 100, "only {} resources in the ledgers", ids.len());
    Ok(ids.len())
}

/// Checks that the JSON plan is also empty, with no planned, deferred or later changes.
fn ensure_json_plan_empty(stage: &mut Stage) -> Result {
    let output = stage.expect(0, &["plan", "--json"])?;
    let rows: Vec<_> = output.stdout.lines().map(parse_json).collect::<Result<_>>()?;
    let unexpected = rows.iter().find(|r| matches!(r["type"].as_str(), Some("planned_change" | "deferred")));
    ensure!(unexpected.is_none(), "the text plan is empty, but the JSON has: {unexpected:?}");
    let summary = rows.iter().find(|r| r["type"] == "plan_summary").ok_or("no plan_summary")?;
    let numbers = ["add", "change", "remove", "known_after_apply"].map(|n| summary[n].as_u64());
    ensure!(numbers == [Some(0); 4], "plan_summary: {summary}");
    Ok(())
}

/// Returns, for each host, the PIDs and start times of the main units that hacluster manages.
pub fn unit_start_times(stage: &Stage) -> Result<Vec<String>> {
    let show = "systemctl show -p Id,MainPID,ExecMainStartTimestampMonotonic 'etcd-patroni@*' patroni keepalived chrony";
    stage.lab.on_all(&HOSTS, show)
}

fn fresh_clone(stage: &mut Stage) -> Result<String> {
    let other = stage.workdir.fresh_clone(&stage.lab)?;
    let original = std::mem::replace(&mut stage.workdir, other);
    let result = ensure_clone_converged(stage);
    stage.workdir = original;
    result
}

fn ensure_clone_converged(stage: &mut Stage) -> Result<String> {
    ensure!(!stage.workdir.path("state").exists(), "the clone has a state directory");
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let change_counts = plan_counts(&applied.stdout)?;
    ensure!(
        change_counts.is_none_or(|c| c == [0; 3]),
        "apply from a fresh clone had a plan of {change_counts:?}"
    );
    Ok("plan, drift-check, apply: 0 changes".to_owned())
}
