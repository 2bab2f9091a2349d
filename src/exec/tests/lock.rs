//! Tests of the host lock in real shells: acquisition, waiting and messages. The heartbeat timeout
//! is too slow for these tests and is covered by the lab tests.

use std::fs;
use std::io::{BufRead as _, BufReader, Lines};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tempfile::TempDir;

use super::applies::{STEPS, ids};
use super::fake_host;
use super::test_cluster::TestCluster;
use crate::exec::lock::{ClusterLock, acquire, describe_holder, lock_script, new_run_id};
use crate::exec::{Apply, ApplyError};
use crate::transport::tests::fake::FakeConnection;
use crate::transport::{Connection, Output};

/// A process that tries to lock a host.
struct Contender {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Contender {
    fn new(host: &Path, holder: &str) -> Self {
        let path_of = |subdir: &str| host.join(subdir).display().to_string();
        let text = lock_script(holder)
            .replace("/run/hacluster", &path_of("run"))
            .replace("/var/lib/hacluster", &path_of("state"));
        let mut sh = Command::new("sh");
        let mut child = sh.args(["-c", &text]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, lines }
    }

    /// Returns the next output line, without the duration in a `busy` line.
    fn line(&mut self) -> String {
        let line = self.lines.next().map_or_default(Result::unwrap);
        match line.strip_prefix("busy ").and_then(|rest| rest.split_once(' ')) {
            Some((seconds, who)) if seconds.parse::<u64>().is_ok() => format!("busy {who}"),
            _ => line,
        }
    }

    /// Closes the process's input, as a disconnect would, and waits for it to exit.
    fn disconnect(mut self) {
        drop(self.child.stdin.take());
        assert!(self.child.wait().unwrap().success());
    }
}

fn host() -> TempDir {
    tempfile::tempdir().unwrap()
}

#[test]
fn lock_is_exclusive_and_issues_a_fencing_token() {
    let host = host();
    let mut first = Contender::new(host.path(), "eve on laptop");
    assert_eq!(first.line(), "held 1");
    let mut second = Contender::new(host.path(), "bob");
    assert_eq!(second.line(), "busy eve on laptop");
    second.disconnect();
    fs::write(host.path().join("run/running"), "unit\n{}\n").unwrap();
    let mut third = Contender::new(host.path(), "bob");
    assert_eq!([third.line(), third.line()], ["at {}", "busy eve on laptop"]);
    third.disconnect();
    first.disconnect();
    assert!(!host.path().join("run/holder").exists());
    // Simulate a token file that a power failure has corrupted.
    fs::write(host.path().join("state/fence"), "1\u{fffd}2\n").unwrap();
    let mut fourth = Contender::new(host.path(), "bob");
    assert_eq!(fourth.line(), "held 1");
    assert!(!host.path().join("run/running").exists(), "nothing runs, whatever was left lying there");
    fourth.disconnect();
}

#[test]
fn lock_waits_for_a_running_batch_and_keeps_its_output() {
    let host = host();
    let run = host.path().join("run");
    fs::create_dir(&run).unwrap();
    for unit in ["hacluster-old-1", "hacluster-older-1"] {
        fs::write(run.join(format!("{unit}.out")), "N end 0 0\n").unwrap();
    }
    fs::write(run.join("running"), "hacluster-old-1\n{\"run\":\"old\"}\n").unwrap();
    let batch = fs::File::create(run.join("step.lock")).unwrap();
    batch.lock().unwrap();
    let mut next = Contender::new(host.path(), "bob");
    assert_eq!(next.line(), "waits {\"run\":\"old\"}");
    let mut third = Contender::new(host.path(), "eve");
    assert_eq!([third.line(), third.line()], ["at {\"run\":\"old\"}", "busy bob"]);
    third.disconnect();
    batch.unlock().unwrap();
    assert_eq!(next.line(), "held 1");
    assert!(run.join("hacluster-old-1.out").exists() && !run.join("hacluster-older-1.out").exists());
    next.disconnect();
}

/// Taking the lock removes the files of a killed run, which may contain passwords. Files with the
/// names that older versions used are removed too.
#[test]
fn taking_the_lock_removes_files_of_a_killed_run() {
    let host = host();
    let run = host.path().join("run");
    fs::create_dir_all(run.join("hacluster-old-1.tmp")).unwrap();
    let leftovers = [
        "run/hacluster-old-1.sh",
        "run/hacluster-old-1.tmp/hacluster.a8Xz01",
        "hacluster.a8Xz01",
        "hacluster.a8Xz01.answer",
    ];
    for name in leftovers {
        fs::write(host.path().join(name), "password").unwrap();
    }
    fs::create_dir(host.path().join("hacluster-firewall")).unwrap();
    let mut next = Contender::new(host.path(), "bob");
    assert_eq!(next.line(), "held 1");
    next.disconnect();
    assert!(leftovers.iter().all(|name| !host.path().join(name).exists()));
    assert!(host.path().join("hacluster-firewall").exists(), "it is a service's");
}

/// A run was interrupted between a change and its confirmation, and the next run starts before the
/// revert timer expires.
#[test]
fn taking_the_lock_reverts_an_unconfirmed_change() {
    let host = host();
    let guard = host.path().join("state/undo/.guard");
    fs::create_dir_all(&guard).unwrap();
    fs::write(guard.join("armed"), "id1\n").unwrap();
    let step = host.path().join("run/step.lock").display().to_string();
    let revert = format!("flock -n {step} mv {0}/armed {0}/reverted-$1\n", guard.display());
    fs::write(guard.join("revert.sh"), revert).unwrap();
    let mut next = Contender::new(host.path(), "bob");
    assert_eq!(next.line(), "held 2", "what was read before still counts");
    assert!(guard.join("reverted-id1").exists());
    next.disconnect();
    let mut third = Contender::new(host.path(), "bob");
    assert_eq!(third.line(), "held 3");
    third.disconnect();
}

#[test]
fn disconnected_waiter_releases_the_lock_immediately() {
    let host = host();
    let run = host.path().join("run");
    fs::create_dir(&run).unwrap();
    let batch = fs::File::create(run.join("step.lock")).unwrap();
    batch.lock().unwrap();
    let mut next = Contender::new(host.path(), "bob");
    assert_eq!(next.line(), "waits ");
    next.disconnect();
    let mut third = Contender::new(host.path(), "eve");
    assert_eq!(third.line(), "waits ");
    batch.unlock().unwrap();
    assert_eq!(third.line(), "held 1", "the run that left did not raise the counter");
    third.disconnect();
}

#[tokio::test]
async fn results_of_an_adopted_batch_are_reported_and_journaled() {
    let running = r#"{"unit":"hacluster-old-1","run":"old","nonce":"N","steps":[["n1/a","n1/b"],["n1/c"]]}"#;
    let mut lab = TestCluster::new(STEPS);
    let dir = lab.path("n1", "");
    fs::write(lab.path("n1", "state/fence"), "4\n").unwrap();
    let output = |text: String| Output { stdout: text.into(), ..Output::default() };
    let batch_output = output("N begin 0\nN end 0 0\nN begin 1\nno\nN end 1 3\nN over\n".to_owned());
    lab.configure_host("n1", |_| {
        let fake = FakeConnection::new("n1").on("hac_silence=", output(format!("waits {running}\nheld 4\n")));
        fake_host::with_shell_fallback(fake.on("cat /run/hacluster/hacluster-old-1.out", batch_output), dir)
    });
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, ids(&summary.failed).len()), (8, 0), "{summary:?}");
    let events = lab.recorder.0.lock().unwrap();
    let has_event = |needle: &str| events.iter().any(|event| format!("{event:?}").contains(needle));
    assert!(has_event("to finish the steps of an earlier run: n1/a and 2 more"), "{events:?}");
    assert!(has_event("n1: the remaining steps of run old have finished, 2 of 3 succeeded"), "{events:?}");
    assert!(lab.journal().contains(r#""steps":{"n1/a":0,"n1/b":0,"n1/c":3}"#), "{}", lab.journal());
}

/// Acquires the lock from a host that returns `responses` in turn. Returns the result and the
/// number of attempts.
async fn acquire_with_responses(
    responses: &'static [&'static str],
) -> (Result<ClusterLock, ApplyError>, usize) {
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&calls);
    let fake = FakeConnection::new("n1").on_script(move |_| {
        let call = counted.fetch_add(1, Relaxed).min(responses.len() - 1);
        Some(Output { stdout: responses[call].into(), ..Output::default() })
    });
    let host = [("n1".to_owned(), Arc::new(Connection::Fake(fake)))].into();
    let lock = acquire(&host, "bob", &()).await;
    (lock, calls.load(Relaxed))
}

/// Locking is retried because two runs that start at the same moment can both fail and release
/// their locks.
#[tokio::test]
async fn lock_is_tried_three_times_before_reporting_the_holder() {
    let (lock, calls) = acquire_with_responses(&["busy 1 eve\n", "busy 1 eve\n", "held 7\n"]).await;
    assert_eq!((lock.unwrap().fences["n1"], calls), (7, 3));
    let (lock, calls) = acquire_with_responses(&[
        "at {\"unit\":\"u\",\"run\":\"r\",\"nonce\":\"N\",\"steps\":[]}\nbusy 9 eve\n",
    ])
    .await;
    assert_eq!(calls, 3);
    assert!(lock.unwrap_err().to_string().contains("eve, for 9 s, currently applying u"));
}

#[test]
fn holder_description_contains_the_run_id() {
    let run = new_run_id();
    let (time, rest) = run.split_once("Z-").unwrap();
    assert_eq!((time.len(), rest.len()), ("20261222T220000".len(), 4), "{run}");
    let description = describe_holder("apply", &run);
    assert!(
        description.ends_with(&format!(", hacluster apply, run {run}, process {}", std::process::id())),
        "{description}"
    );
}

/// Returns the number of times that an auto-approved run probes `n1`, after `change` has adjusted
/// the run.
async fn count_probes(change: impl Fn(&TestCluster, &mut Apply<'_>)) -> usize {
    let lab = TestCluster::new(STEPS);
    let (_sender, stops) = tokio::sync::mpsc::unbounded_channel();
    let mut apply = lab.apply().await;
    apply.auto_approve = true;
    change(&lab, &mut apply);
    apply.run_until(stops).await.unwrap();
    lab.fakes["n1"].calls().iter().filter(|script| script.contains("sub identity")).count()
}

/// Hosts are probed again after locking, unless `apply --auto-approve` follows planning directly with no
/// other run in between.
#[tokio::test]
async fn probe_under_the_lock_is_skipped_only_for_recent_approved_facts() {
    let once = count_probes(|_, _| {}).await;
    assert_eq!(count_probes(|_, apply| apply.auto_approve = false).await, once + 1);
    assert_eq!(count_probes(|_, apply| apply.observed_at -= Duration::from_secs(5)).await, once + 1);
    let other_run =
        |lab: &TestCluster, _: &mut Apply<'_>| fs::write(lab.path("n1", "state/fence"), "7\n").unwrap();
    assert_eq!(count_probes(other_run).await, once + 1);
}
