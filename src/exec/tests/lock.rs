//! Tests of the host lock in real shells: acquisition, waiting and messages. The heartbeat timeout
//! is too slow for these tests and is covered by the lab tests.

use std::fs;
use std::io::{BufRead as _, BufReader, Lines};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tempfile::TempDir;

use super::applies::{STEPS, ids};
use super::host;
use super::lab::Lab;
use crate::exec::lock::{Lock, acquire, run_id, script, who};
use crate::exec::{Apply, ApplyError};
use crate::transport::fake::Fake;
use crate::transport::{Connection, Output};

/// A process that tries to lock a host.
struct Contender {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Contender {
    fn new(host: &Path, who: &str) -> Self {
        let place = |folder: &str| host.join(folder).display().to_string();
        let text = script(who)
            .replace("/run/hacluster", &place("run"))
            .replace("/var/lib/hacluster", &place("state"));
        let mut sh = Command::new("sh");
        let mut child = sh.args(["-c", &text]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, lines }
    }

    /// Returns the next output line, without the duration in a `busy` line.
    fn line(&mut self) -> String {
        let line = self.lines.next().map(Result::unwrap).unwrap_or_default();
        match line.strip_prefix("busy ").and_then(|rest| rest.split_once(' ')) {
            Some((seconds, who)) if seconds.parse::<u64>().is_ok() => format!("busy {who}"),
            _ => line,
        }
    }

    /// Closes the process's input, as a disconnect would, and waits for it to exit.
    fn leave(mut self) {
        drop(self.child.stdin.take());
        assert!(self.child.wait().unwrap().success());
    }
}

fn host() -> TempDir {
    tempfile::tempdir().unwrap()
}

#[test]
fn one_holds_it_and_the_counter_goes_up() {
    let host = host();
    let mut first = Contender::new(host.path(), "eve on laptop");
    assert_eq!(first.line(), "held 1");
    let mut second = Contender::new(host.path(), "bob");
    assert_eq!(second.line(), "busy eve on laptop");
    second.leave();
    fs::write(host.path().join("run/running"), "unit\n{}\n").unwrap();
    let mut third = Contender::new(host.path(), "bob");
    assert_eq!([third.line(), third.line()], ["at {}", "busy eve on laptop"]);
    third.leave();
    first.leave();
    assert!(!host.path().join("run/holder").exists());
    // Simulate a token file that a power failure has corrupted.
    fs::write(host.path().join("state/fence"), "1\u{fffd}2\n").unwrap();
    let mut fourth = Contender::new(host.path(), "bob");
    assert_eq!(fourth.line(), "held 1");
    assert!(!host.path().join("run/running").exists(), "nothing runs, whatever was left lying there");
    fourth.leave();
}

#[test]
fn what_still_runs_is_waited_for_and_its_output_kept() {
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
    third.leave();
    batch.unlock().unwrap();
    assert_eq!(next.line(), "held 1");
    assert!(run.join("hacluster-old-1.out").exists() && !run.join("hacluster-older-1.out").exists());
    next.leave();
}

/// The files of a killed run may contain passwords. This includes the file names that older
/// versions used.
#[test]
fn what_a_killed_run_left_is_gone_as_soon_as_the_lock_is_taken() {
    let host = host();
    let run = host.path().join("run");
    fs::create_dir_all(run.join("hacluster-old-1.tmp")).unwrap();
    let left = [
        "run/hacluster-old-1.sh",
        "run/hacluster-old-1.tmp/hacluster.a8Xz01",
        "hacluster.a8Xz01",
        "hacluster.a8Xz01.answer",
    ];
    for name in left {
        fs::write(host.path().join(name), "password").unwrap();
    }
    fs::create_dir(host.path().join("hacluster-firewall")).unwrap();
    let mut next = Contender::new(host.path(), "bob");
    assert_eq!(next.line(), "held 1");
    next.leave();
    assert!(left.iter().all(|name| !host.path().join(name).exists()));
    assert!(host.path().join("hacluster-firewall").exists(), "it is a service's");
}

/// A run was interrupted between a change and its confirmation, and the next run starts before the
/// revert timer expires.
#[test]
fn what_a_cut_run_did_not_confirm_goes_back_before_the_next_one() {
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
    next.leave();
    let mut third = Contender::new(host.path(), "bob");
    assert_eq!(third.line(), "held 3");
    third.leave();
}

#[test]
fn a_waiter_that_leaves_lets_go_at_once() {
    let host = host();
    let run = host.path().join("run");
    fs::create_dir(&run).unwrap();
    let batch = fs::File::create(run.join("step.lock")).unwrap();
    batch.lock().unwrap();
    let mut next = Contender::new(host.path(), "bob");
    assert_eq!(next.line(), "waits ");
    next.leave();
    let mut third = Contender::new(host.path(), "eve");
    assert_eq!(third.line(), "waits ");
    batch.unlock().unwrap();
    assert_eq!(third.line(), "held 1", "whoever left raised no counter");
    third.leave();
}

#[tokio::test]
async fn how_it_ended_is_told_and_written_down() {
    let running = r#"{"unit":"hacluster-old-1","run":"old","nonce":"N","steps":[["n1/a","n1/b"],["n1/c"]]}"#;
    let mut lab = Lab::new(STEPS);
    let dir = lab.path("n1", "");
    fs::write(lab.path("n1", "state/fence"), "4\n").unwrap();
    let says = |text: String| Output { stdout: text.into(), ..Output::default() };
    let left = says("N begin 0\nN end 0 0\nN begin 1\nno\nN end 1 3\nN over\n".to_owned());
    lab.host("n1", |_| {
        let fake = Fake::new("n1").on("hac_silence=", says(format!("waits {running}\nheld 4\n")));
        host::on(fake.on("cat /run/hacluster/hacluster-old-1.out", left), dir)
    });
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, ids(&summary.failed).len()), (8, 0), "{summary:?}");
    let events = lab.heard.0.lock().unwrap();
    let told = |words: &str| events.iter().any(|event| format!("{event:?}").contains(words));
    assert!(told("to finish the steps of an earlier run: n1/a and 2 more"), "{events:?}");
    assert!(told("n1: the remaining steps of run old have finished, 2 of 3 succeeded"), "{events:?}");
    assert!(lab.journal().contains(r#""steps":{"n1/a":0,"n1/b":0,"n1/c":3}"#), "{}", lab.journal());
}

/// Acquires the lock from a host that returns `responses` in turn. Returns the result and the
/// number of attempts.
async fn asked(answers: &'static [&'static str]) -> (Result<Lock, ApplyError>, usize) {
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&calls);
    let fake = Fake::new("n1").on_script(move |_| {
        let call = counted.fetch_add(1, Relaxed).min(answers.len() - 1);
        Some(Output { stdout: answers[call].into(), ..Output::default() })
    });
    let host = [("n1".to_owned(), Arc::new(Connection::Fake(fake)))].into();
    let lock = acquire(&host, "bob", &()).await;
    (lock, calls.load(Relaxed))
}

/// Retries matter because two runs that start at the same moment both release their locks.
#[tokio::test]
async fn a_lock_is_tried_three_times_and_then_its_holder_is_named() {
    let (lock, calls) = asked(&["busy 1 eve\n", "busy 1 eve\n", "held 7\n"]).await;
    assert_eq!((lock.unwrap().fences["n1"], calls), (7, 3));
    let (lock, calls) =
        asked(&["at {\"unit\":\"u\",\"run\":\"r\",\"nonce\":\"N\",\"steps\":[]}\nbusy 9 eve\n"]).await;
    assert_eq!(calls, 3);
    assert!(lock.unwrap_err().to_string().contains("eve, for 9 s, now at u"));
}

#[test]
fn a_run_has_a_name_of_its_own_and_the_holder_says_it() {
    let run = run_id();
    let (time, rest) = run.split_once("Z-").unwrap();
    assert_eq!((time.len(), rest.len()), ("20261222T220000".len(), 4), "{run}");
    let said = who("apply", &run);
    assert!(
        said.ends_with(&format!(", hacluster apply, run {run}, process {}", std::process::id())),
        "{said}"
    );
}

/// Returns the number of times that an auto-approved run probes `n1`, after `change` has adjusted
/// the run.
async fn readings(change: impl Fn(&Lab, &mut Apply<'_>)) -> usize {
    let lab = Lab::new(STEPS);
    let (_heard, stops) = tokio::sync::mpsc::unbounded_channel();
    let mut apply = lab.apply().await;
    apply.approved = true;
    change(&lab, &mut apply);
    apply.run_until(stops).await.unwrap();
    lab.fakes["n1"].calls().iter().filter(|script| script.contains("sub identity")).count()
}

/// This is `apply --auto-approve` directly after planning, with no other run in between.
#[tokio::test]
async fn a_young_reading_counts_as_one_under_the_lock() {
    let once = readings(|_, _| {}).await;
    assert_eq!(readings(|_, apply| apply.approved = false).await, once + 1);
    assert_eq!(readings(|_, apply| apply.read -= Duration::from_secs(5)).await, once + 1);
    let other_run = |lab: &Lab, _: &mut Apply<'_>| fs::write(lab.path("n1", "state/fence"), "7\n").unwrap();
    assert_eq!(readings(other_run).await, once + 1);
}
