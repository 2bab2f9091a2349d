//! Drills for the run lock: only one run holds it at a time, even if a control machine disappears.

use std::fs;
use std::time::Instant;

use crate::command::{Result, RunningCommand, ensure, signal, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::OperatorDir;
use crate::runner::Drill;
use crate::stage::{APPLY_TIMEOUT, Stage};
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "lock-races",
        cases: &["F07"],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: false,
        expected: "acquired 500 times, never by two holders",
        run: race_for_lock,
    },
    Drill {
        name: "vanished-client",
        cases: &["F08", "F13"],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: true,
        expected: "free in 35 s, adopted, done once",
        run: |stage| stage.as_second_operator(suspend_lock_holder),
    },
];

const ACQUISITIONS: u64 = 500;

fn race_for_lock(stage: &mut Stage) -> Result<String> {
    let test_binary = crate::lab::suite_binary();
    let (test_binary, cache) =
        (test_binary.to_string_lossy().into_owned(), stage.lab.cache.to_string_lossy().into_owned());
    let output = stage
        .lab
        .in_network(seconds(400), &[&test_binary, "contend", &cache, &ACQUISITIONS.to_string()])
        .run()?
        .ok()?;
    let numbers: Vec<u64> = output.stdout.split_whitespace().filter_map(|field| field.parse().ok()).collect();
    let [taken, busy, overlaps, slowest] = numbers[..] else { return Err(output.describe()) };
    ensure!(overlaps == 0, "{overlaps} times two held it at once");
    ensure!(taken >= ACQUISITIONS && busy > 0, "{taken} times taken, {busy} times busy: no race");
    let holders = stage.lab.on_all(&HOSTS, "sleep 1; ls /run/hacluster/holder 2>/dev/null || :")?;
    ensure!(holders.iter().all(String::is_empty), "a holder is left: {holders:?}");
    stage.as_second_operator(|stage| (0..3).try_for_each(|_| race_two_applies(stage)))?;
    // Remove the resources of the other operator's playbook, which this inventory does not have.
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    Ok(format!(
        "taken {taken} times, {busy} times busy, 0 twice; slowest {slowest} ms; 3 x 2 applies: one each"
    ))
}

const RACE_PLAYBOOK: &str = r#"[playbook]
name  = "two"
title = "the drill's"
on    = "base"

[[step]]
name    = "two"
command = { name = "two", run = "echo once >>/var/tmp/drill-two; sleep 4; touch /var/tmp/drill-two-done", creates = "/var/tmp/drill-two-done" }
"#;

/// Starts two applies at once from different directories. One must do all the work, and the other
/// must fail and name the lock holder.
fn race_two_applies(stage: &mut Stage) -> Result {
    stage.lab.on_all(&HOSTS, "rm -f /var/tmp/drill-two /var/tmp/drill-two-done")?;
    let other = stage.workdir.fresh_clone(&stage.lab)?;
    let start = |dir: &OperatorDir| {
        fs::create_dir_all(dir.path("playbooks")).map_err(|e| e.to_string())?;
        dir.write("playbooks/two.toml", RACE_PLAYBOOK)?;
        dir.hacluster(&stage.lab, APPLY_TIMEOUT, &["apply", "--auto-approve"]).start()
    };
    let runs = [start(&stage.workdir)?, start(&other)?];
    let mut outputs = runs.into_iter().map(RunningCommand::wait).collect::<Result<Vec<_>>>()?;
    outputs.sort_by_key(|output| output.status);
    let [winner, loser] = &outputs[..] else { return Err("not two runs".to_owned()) };
    ensure!(winner.status == 0 && loser.status == 1, "{}\n{}", winner.describe(), loser.describe());
    ensure!(
        loser.combined().contains("holds the lock (") && loser.combined().contains(", run "),
        "{}",
        loser.describe()
    );
    let counts = stage.lab.on_all(&HOSTS, "wc -l </var/tmp/drill-two")?;
    ensure!(counts.iter().all(|count| count.trim() == "1"), "not done once: {counts:?}");
    Ok(())
}

/// The duration of the slow step in seconds, which exceeds the time that a host keeps the lock after losing
/// contact with the control machine.
const SLOW_STEP_SECS: u64 = 55;
/// A playbook with a slow step. The step after it runs on one host only, so it forms its own batch.
const SLOW_PLAYBOOK: &str = r#"[playbook]
name  = "slow"
title = "the drill's"
on    = "base"

[[step]]
name    = "slow"
command = { name = "slow", run = "echo once >>/var/tmp/drill-slow; sleep STEP; touch /var/tmp/drill-done", creates = "/var/tmp/drill-done" }

[[step]]
name    = "next"
once    = "first"
after   = ["slow"]
command = { name = "next", run = "echo once >>/var/tmp/drill-next; touch /var/tmp/drill-over", creates = "/var/tmp/drill-over" }
"#;

/// Suspends an apply in the middle of a step, as if its control machine had disappeared.
fn suspend_lock_holder(stage: &mut Stage) -> Result<String> {
    let playbook = SLOW_PLAYBOOK.replace("STEP", &SLOW_STEP_SECS.to_string());
    fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|e| e.to_string())?;
    stage.workdir.write("playbooks/slow.toml", &playbook)?;
    let args = ["apply", "--auto-approve"];
    let first = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &args).start()?;
    let pid = wait_for("the slow step", seconds(30), seconds(1), || {
        let status = stage.hacluster(&["lock", "status"])?.stdout;
        let busy_hosts = status.matches("currently applying node").count()
            + status.matches("currently applying nas").count();
        ensure!(busy_hosts == HOSTS.len(), "{status}");
        stage.workdir.find_pid("apply")
    })?;
    signal("STOP", pid)?;
    let stopped = Instant::now();
    let takeover = stage.as_second_operator(|stage| take_over_run(stage, &playbook, stopped));
    signal("CONT", pid)?;
    let first = first.wait()?;
    let (free_secs, finished_secs) = takeover?;
    // When the first run resumes, it must find the work done and repeat no step.
    ensure!(first.status <= 1, "{}", first.describe());
    let mut counts = stage.lab.on_all(&HOSTS, "wc -l </var/tmp/drill-slow")?;
    counts.push(stage.lab.sh("node1", "wc -l </var/tmp/drill-next")?);
    ensure!(counts.iter().all(|count| count.trim() == "1"), "not done once: {counts:?}");
    stage.expect_converged()?;
    Ok(format!(
        "free after {free_secs:.1} s; the next run waited and was done after {finished_secs:.1} s; each step ran once"
    ))
}

/// Takes over the suspended run as another operator. Returns the seconds from `stopped` until the
/// lock was free, and until the second apply finished.
fn take_over_run(stage: &mut Stage, playbook: &str, stopped: Instant) -> Result<(f64, f64)> {
    fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|e| e.to_string())?;
    stage.workdir.write("playbooks/slow.toml", playbook)?;
    let busy = stage.expect(1, &["apply", "--auto-approve"])?;
    ensure!(busy.combined().contains("holds the lock"), "{}", busy.describe());
    let drift = stage.expect(0, &["drift-check"])?;
    ensure!(drift.stdout.contains("Drift check skipped: a run is in progress"), "{}", drift.describe());
    wait_for("a free lock", seconds(45), seconds(1), || {
        let status = stage.expect(0, &["lock", "status"])?.stdout;
        let free = status.matches("free, but interrupted run ").count();
        if free == HOSTS.len() { Ok(()) } else { Err(status) }
    })?;
    let free = stopped.elapsed().as_secs_f64();
    ensure!(free <= 35.0, "the lock was free only after {free:.1} s");
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let output = applied.combined();
    for expected in ["to finish the steps of an earlier run: ", "have finished, 1 of 1 succeeded"] {
        ensure!(output.matches(expected).count() == HOSTS.len(), "not {expected:?} of every host: {output}");
    }
    Ok((free, stopped.elapsed().as_secs_f64()))
}
