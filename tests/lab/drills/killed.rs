//! Drill that repeatedly kills `apply` while it builds a cluster on fresh hosts.
//!
//! The final state of the hosts must equal the result of an uninterrupted run.

use std::collections::BTreeMap;
use std::fs;
use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;

use crate::command::{Result, ensure, signal};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::seed::seed;
use crate::stage::{APPLY_TIMEOUT, Stage};
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "apply-killed-repeatedly",
    cases: &["F01"],
    tier: Tier::Full,
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "killed 25 times, same result as an uninterrupted run",
    run: kill_repeatedly,
}];

const KILLS: usize = 25;
const APPLY: [&str; 2] = ["apply", "--auto-approve"];
/// The interval at which the journal is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

fn kill_repeatedly(stage: &mut Stage) -> Result<String> {
    let seed = seed();
    let mut random: u64 = seed;
    let (mut kills, mut final_states) = (0, Vec::new());
    while kills < KILLS {
        // This linear congruential generator uses Knuth's MMIX constants.
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let extra_lines = 1 + usize::try_from((random >> 33) % 3).unwrap_or_default();
        if kill_after(stage, extra_lines)? {
            kills += 1;
        } else {
            // The run finished before it could be killed, so start again with fresh hosts.
            final_states.push(final_state(stage)?);
            stage.lab.control(&[&["reset"][..], &HOSTS].concat())?;
        }
    }
    let last = stage.expect(0, &APPLY)?;
    final_states.push(final_state(stage)?);
    stage.lab.control(&[&["reset"][..], &HOSTS].concat())?;
    stage.expect(0, &APPLY)?;
    let reference = final_state(stage)?;
    let value_of =
        |state: &HostStateDigest, key: &str| state.get(key).map_or("nothing", String::as_str).to_owned();
    for found in &final_states {
        for key in reference.keys().chain(found.keys()) {
            let (actual, expected) = (value_of(found, key), value_of(&reference, key));
            ensure!(actual == expected, "{key} is {actual}, the twin has {expected} (seed {seed})");
        }
    }
    let is_resumed = last.combined().contains("; resuming from there");
    ensure!(is_resumed, "the last run does not report the interrupted run: {}", last.describe());
    Ok(format!(
        "{kills} times killed in {} goes, the last done in {:.1} s; each ended as the twin in {} things (seed {seed})",
        final_states.len(),
        last.took.as_secs_f64(),
        reference.len()
    ))
}

/// Checks that the cluster is healthy and converged, and returns the state of its hosts.
fn final_state(stage: &mut Stage) -> Result<HostStateDigest> {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
    stage.expect_converged()?;
    collect_host_state(stage)
}

/// Starts an apply and kills it once the journals have grown by `extra_lines`. Returns false if the
/// apply finished first.
fn kill_after(stage: &Stage, extra_lines: usize) -> Result<bool> {
    let target = count_journal_lines(stage) + extra_lines;
    let mut run = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()?;
    while run.is_running() && count_journal_lines(stage) < target {
        sleep(POLL_INTERVAL);
    }
    let killed = stage.workdir.find_pid("apply").and_then(|pid| signal("KILL", pid)).is_ok();
    run.wait()?;
    Ok(killed)
}

/// Returns the total number of lines in all journals.
fn count_journal_lines(stage: &Stage) -> usize {
    let runs = stage
        .workdir
        .journal_dir()
        .ok()
        .and_then(|runs| fs::read_dir(runs).ok())
        .into_iter()
        .flatten()
        .flatten();
    runs.map(|file| fs::read_to_string(file.path()).unwrap_or_default().lines().count()).sum()
}

type HostStateDigest = BTreeMap<String, String>;

/// Collects the state that hacluster manages on each host, without values that differ between runs.
fn collect_host_state(stage: &Stage) -> Result<HostStateDigest> {
    let mut found = HostStateDigest::new();
    for host in HOSTS {
        let ledger: Value = serde_json::from_str(&stage.lab.sh(host, "cat /var/lib/hacluster/ledger.json")?)
            .map_err(|e| format!("{host}'s ledger: {e}"))?;
        for part in ["resources", "owned"] {
            let ids: Vec<&String> = ledger[part].as_object().into_iter().flat_map(|map| map.keys()).collect();
            found.insert(format!("{host} {part}"), format!("{ids:?}"));
        }
        let names_of = |kind: &str| -> String {
            let prefix = format!("{host}/{kind}:");
            let ids = ledger["resources"].as_object().into_iter().flat_map(|map| map.keys());
            let names: Vec<&str> = ids.filter_map(|id| id.strip_prefix(&prefix)).collect();
            names.join(" ")
        };
        let script = format!(
            "for f in {files} {directories}; do stat -c '%n %F %a %U %G' $f; done; sha256sum {files}\n\
             for c in {certificates}; do echo $c $(openssl x509 -noout -issuer -subject -ext subjectAltName,extendedKeyUsage -in $c); done\n\
             dpkg-query -W; systemctl show -p Id,ActiveState,UnitFileState {units}; grep -v '^#' /etc/passwd | cut -d: -f1,6,7",
            files = names_of("file"),
            directories = names_of("directory"),
            certificates = names_of("certificate"),
            units = names_of("unit"),
        );
        for (number, line) in stage.lab.sh(host, &script)?.lines().enumerate() {
            found.insert(format!("{host} line {number}"), line.to_owned());
        }
    }
    Ok(found)
}
