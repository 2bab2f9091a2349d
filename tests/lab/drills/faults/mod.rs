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
mod barrier;
mod cluster;
mod control;
mod host;
mod hostile;
mod service;
mod settings;
mod transport;

use std::fs;

use crate::command::{Output, Result, Running, ensure, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::product::counts;
use crate::runner::{Drill, Tier};
use crate::stage::{APPLY_LIMIT, Ground, Stage};

pub fn drills() -> Vec<Drill> {
    [
        control::DRILLS,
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
const FILE: &str = "/etc/security/limits.d/60-hacluster.conf";
const APPLY: [&str; 2] = ["apply", "--auto-approve"];

/// Defines a drill that starts from a running cluster with synchronous replication and leaves the
/// cluster as it found it.
const fn fault(
    name: &'static str,
    cases: &'static [&'static str],
    expected: &'static str,
    run: fn(&mut Stage) -> Result<String>,
) -> Drill {
    Drill { name, cases, tier: Tier::Full, ground: Ground::Synchronous, disturbs: false, expected, run }
}

/// Runs `fault` as a second operator with a private copy of the files, and then checks that one
/// `apply` restores the original state.
fn settled(stage: &mut Stage, fault: fn(&mut Stage) -> Result<String>) -> Result<String> {
    let seen = stage.as_another(fault)?;
    settle(stage)?;
    Ok(seen)
}

/// A script that lists the files that may exist only while a run is in progress.
const LEFT: &str = "find /etc /usr/local /var/lib/hacluster /var/tmp -xdev \\( -name '.*.hacluster' -o -name '*.part' \\)
ls -d /run/hacluster/*.tmp /run/hacluster/running /run/hacluster/holder /var/lib/hacluster/debt/* 2>/dev/null || :";

/// Checks that the next `apply` succeeds, that a second `apply` and a `plan` find nothing to do,
/// and that no temporary file or lock remains.
fn settle(stage: &mut Stage) -> Result {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    stage.expect(0, &APPLY)?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    let again = stage.expect(0, &APPLY)?;
    ensure!(counts(&again.stdout)?.is_none_or(|c| c == [0; 3]), "changes twice: {}", again.describe());
    stage.expect_converged()?;
    wait_for("nothing left behind", seconds(3), seconds(1), || {
        let left = stage.lab.on_all(&HOSTS, LEFT)?;
        ensure!(left.iter().all(String::is_empty), "{left:?}");
        Ok(())
    })
}

/// Writes the playbook `playbooks/drill.toml` with the given steps.
fn playbook(stage: &Stage, steps: &str) -> Result {
    fs::create_dir_all(stage.folder.path("playbooks")).map_err(|e| e.to_string())?;
    let text = format!(
        "[playbook]\nname  = \"drill\"\ntitle = \"the drill's\"\non    = \"base\"\nneeds = [\"base\"]\n\n{steps}"
    );
    stage.folder.write("playbooks/drill.toml", &text).map(drop)
}

/// Causes drift by appending a line to `DRIFT_FILE` on `hosts`.
fn spoil(stage: &Stage, hosts: &[&str]) -> Result {
    stage.lab.on_all(hosts, &format!("echo '# drill' >>{FILE}")).map(drop)
}

/// Returns the hosts on which `DRIFT_FILE` still contains the line that `add_drift` appended.
fn spoiled(stage: &Stage) -> Result<Vec<&'static str>> {
    let found = stage.lab.on_all(&HOSTS, &format!("grep -c drill {FILE} || :"))?;
    Ok(HOSTS.into_iter().zip(found).filter(|(_, count)| count.trim() != "0").map(|(host, _)| host).collect())
}

/// Starts `apply` in the background.
fn start_apply(stage: &Stage) -> Result<Running> {
    stage.folder.hacluster(&stage.lab, APPLY_LIMIT, &APPLY).start()
}

fn says(output: &Output, words: &[&str]) -> Result {
    let said = output.both();
    let missing: Vec<&&str> = words.iter().filter(|word| !said.contains(**word)).collect();
    ensure!(missing.is_empty(), "{missing:?} is not said: {}", output.describe());
    Ok(())
}

/// Returns the head of `postmaster.pid` on each host, which holds PostgreSQL's process ID and start
/// time.
fn postmasters(stage: &Stage) -> Result<Vec<String>> {
    stage.lab.on_all(&HOSTS, "head -n 3 /var/lib/postgresql/*/*/postmaster.pid 2>/dev/null || head -n 3 /var/lib/postgresql/*/postmaster.pid")
}
