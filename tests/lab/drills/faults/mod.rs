//! Drills that inject the faults of the fault matrix, and the helpers that they share.
//!
//! Each submodule covers one area and exports its `DRILLS`. `fault_drill` defines a drill that
//! starts from a running cluster with synchronous replication. The drill body normally runs inside
//! `run_and_recover`, as a second operator, so that its edits to the inventory and playbooks do not
//! affect later drills.
//!
//! No snapshot is restored after a drill that passes. Instead, one `apply` by the original operator
//! must return the cluster to a converged state, with no temporary files and no lock left behind.
//!
//! Many drills use `add_drift` to give `apply` a harmless change to make, and `drifted_hosts` to
//! find out on which hosts it did not make that change.

mod apt;
mod packet_filter;
mod cluster;
mod saved_plan;
mod host;
mod hostile;
mod service;
mod settings;
mod transport;

use std::fs;

use crate::command::{Output, Result, RunningCommand, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::plan_counts;
use crate::runner::Drill;
use crate::stage::{APPLY_TIMEOUT, Stage};
use crate::tier::Tier;

pub fn drills() -> Vec<Drill> {
    [
        saved_plan::DRILLS,
        transport::DRILLS,
        host::DRILLS,
        apt::DRILLS,
        service::DRILLS,
        settings::DRILLS,
        cluster::DRILLS,
        hostile::DRILLS,
    ]
    .concat()
}

/// A managed file that no service reads, so drills can modify it safely.
const DRIFT_FILE: &str = "/etc/security/limits.d/60-hacluster.conf";
const APPLY: [&str; 2] = ["apply", "--auto-approve"];

/// Defines a drill that starts from a running cluster with synchronous replication and leaves the
/// cluster as it found it.
const fn fault_drill(
    name: &'static str,
    cases: &'static [&'static str],
    expected: &'static str,
    run: fn(&mut Stage) -> Result<String>,
) -> Drill {
    Drill {
        name,
        cases,
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: false,
        expected,
        run,
    }
}

/// Runs `fault` as a second operator with a private copy of the files, and then checks that one
/// `apply` restores the original state.
fn run_and_recover(stage: &mut Stage, fault: fn(&mut Stage) -> Result<String>) -> Result<String> {
    let summary = stage.as_second_operator(fault)?;
    ensure_recovers(stage)?;
    Ok(summary)
}

/// A script that lists the files that may exist only while a run is in progress.
const LIST_LEFTOVERS: &str = "find /etc /usr/local /var/lib/hacluster /var/tmp -xdev \\( -name '.*.hacluster' -o -name '*.part' \\)
ls -d /run/hacluster/*.tmp /run/hacluster/running /run/hacluster/holder /var/lib/hacluster/debt/* 2>/dev/null || :";

/// Checks that the next `apply` succeeds, that a second `apply` and a `plan` find nothing to do,
/// and that no temporary file or lock remains.
fn ensure_recovers(stage: &mut Stage) -> Result {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    stage.expect(0, &APPLY)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    let again = stage.expect(0, &APPLY)?;
    ensure!(plan_counts(&again.stdout)?.is_none_or(|c| c == [0; 3]), "changes twice: {}", again.describe());
    stage.expect_converged()?;
    wait_for("nothing left behind", seconds(3), seconds(1), || {
        let leftovers = stage.lab.on_all(&HOSTS, LIST_LEFTOVERS)?;
        ensure!(leftovers.iter().all(String::is_empty), "{leftovers:?}");
        Ok(())
    })
}

/// Writes the playbook `playbooks/drill.toml` with the given steps.
fn write_playbook(stage: &Stage, steps: &str) -> Result {
    fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|e| e.to_string())?;
    let text = format!(
        "[playbook]\nname  = \"drill\"\ntitle = \"the drill's\"\non    = \"base\"\nneeds = [\"base\"]\n\n{steps}"
    );
    stage.workdir.write("playbooks/drill.toml", &text).map(drop)
}

/// Causes drift by appending a line to `DRIFT_FILE` on `hosts`.
fn add_drift(stage: &Stage, hosts: &[&str]) -> Result {
    stage.lab.on_all(hosts, &format!("echo '# drill' >>{DRIFT_FILE}")).map(drop)
}

/// Returns the hosts on which `DRIFT_FILE` still contains the line that `add_drift` appended.
fn drifted_hosts(stage: &Stage) -> Result<Vec<&'static str>> {
    let found = stage.lab.on_all(&HOSTS, &format!("grep -c drill {DRIFT_FILE} || :"))?;
    Ok(HOSTS.into_iter().zip(found).filter(|(_, count)| count.trim() != "0").map(|(host, _)| host).collect())
}

/// Starts `apply` in the background.
fn start_apply(stage: &Stage) -> Result<RunningCommand> {
    stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()
}

fn ensure_contains(output: &Output, expected: &[&str]) -> Result {
    let text = output.combined();
    let missing: Vec<&&str> = expected.iter().filter(|part| !text.contains(**part)).collect();
    ensure!(missing.is_empty(), "{missing:?} is not in the output: {}", output.describe());
    Ok(())
}

/// Returns the head of `postmaster.pid` on each host, which holds PostgreSQL's process ID and start
/// time.
fn postmasters(stage: &Stage) -> Result<Vec<String>> {
    stage.lab.on_all(&HOSTS, "head -n 3 /var/lib/postgresql/*/*/postmaster.pid 2>/dev/null || head -n 3 /var/lib/postgresql/*/postmaster.pid")
}
