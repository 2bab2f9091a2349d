//! Kills the control process at every point where it writes the journal, and checks that the next
//! run reaches the same state as an uninterrupted run.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::{fs, thread};

use super::test_cluster::TestCluster;
use crate::exec::journal::kill;
use crate::exec::{ApplyError, RunSummary};
use crate::plan::ledger::Ledger;

/// Two files on each host, and a run-once step that waits for both hosts.
const STEPS: &str = r#"
[[step]]
name = "one"
file = { path = "ROOT/one", content = "one on {{ host.name }}\n", OWN }

[[step]]
name = "word"
after = ["one"]
file = { path = "ROOT/word", content = "word\n", mode = "0600", OWN }

[[step]]
name = "all"
once = "first"
after = ["word"]
command = { name = "all", run = "cat ROOT/one >>ROOT/all", creates = "ROOT/all" }
"#;

/// Applies the plan, and retries once if the plan was stale. That happens when a batch left by a
/// killed run finishes between the probe and the lock.
fn run(lab: &TestCluster) -> RunSummary {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    match runtime.block_on(lab.run()) {
        Err(ApplyError::StalePlan(_)) => runtime.block_on(lab.run()),
        result => result,
    }
    .unwrap()
}

/// Returns the state of the hosts: the mode and content of each file, and the ids in each ledger.
fn host_state(lab: &TestCluster) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for host in ["n1", "n2"] {
        for entry in fs::read_dir(lab.path(host, "root")).unwrap().flatten() {
            let mode = entry.metadata().unwrap().permissions().mode();
            let text = fs::read_to_string(entry.path()).unwrap();
            found.insert(format!("{host}/{}", entry.file_name().display()), format!("{mode:o} {text}"));
        }
        // Compare only the ids, because each ledger hashes contents with its own salt.
        let ledger = Ledger::parse(lab.read(host, "state/ledger.json").as_deref()).unwrap_or_default();
        let ids: Vec<&String> = ledger.resources.keys().chain(ledger.owned.keys()).collect();
        found.insert(format!("{host} remembers"), format!("{ids:?}"));
        let left = ["run/running", "run/holder"].map(|path| lab.path(host, path).exists());
        assert_eq!(left, [false, false], "{host} is left as if something ran");
    }
    found
}

/// Kills a run at `point` and checks that the next run recovers. Returns false if the run ended
/// before that point.
fn kill_and_recover(point: usize, expected: &BTreeMap<String, String>) -> bool {
    let lab = Arc::new(TestCluster::new(STEPS));
    let (sender, receiver) = channel();
    let victim = Arc::clone(&lab);
    // The thread simulates the killed process: it blocks forever at the kill point, and holds no
    // lock on the hosts.
    thread::spawn(move || {
        kill::at_point(point, sender.clone());
        run(&victim);
        sender.send(false)
    });
    let killed = receiver.recv().unwrap();
    let summary = run(&lab);
    assert!(summary.failed.is_empty() && summary.unconverged.is_empty(), "point {point}: {summary:?}");
    assert_eq!(host_state(&lab), *expected, "point {point}");
    clean_up(lab.path("", "").as_path(), killed);
    killed
}

/// Removes the directory of a killed run, whose blocked thread never drops the cluster.
fn clean_up(dir: &Path, killed: bool) {
    if killed {
        fs::remove_dir_all(dir).unwrap();
    }
}

#[test]
fn next_run_completes_a_run_killed_at_any_point() {
    let reference = TestCluster::new(STEPS);
    assert_eq!(run(&reference).changed, 5);
    let expected = host_state(&reference);
    let workers: Vec<_> = (0..2)
        .map(|first| {
            let expected = expected.clone();
            thread::spawn(move || {
                (first..).step_by(2).take_while(|point| kill_and_recover(*point, &expected)).count()
            })
        })
        .collect();
    let points: usize = workers.into_iter().map(|worker| worker.join().unwrap()).sum();
    assert!(points >= 15, "only {points} points");
}
