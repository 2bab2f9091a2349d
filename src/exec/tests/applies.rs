//! End-to-end runs on two hosts: applied changes, events, journal records and the effects of a
//! failed step.

use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Child, Command, Stdio};

use super::test_cluster::TestCluster;
use crate::exec::event::{Event, Outcome};
use crate::exec::{ApplyError, RunSummary};
use crate::plan::ledger::Ledger;

/// A playbook with three files, one of which contains a secret, and a command that prints the
/// secret.
pub(super) const STEPS: &str = r#"
[[step]]
name = "one"
file = { path = "ROOT/one", content = "one on {{ host.name }}\n", OWN }

[[step]]
name = "two"
file = { path = "ROOT/two", content = "two\n", mode = "0600", OWN }

[[step]]
name = "word"
file = { path = "ROOT/word", template = "word.j2", OWN }

[[step]]
name = "command"
after = ["one", "two", "word"]
command = { run = "cat ROOT/word; echo done >ROOT/done", creates = "ROOT/done" }
"#;

/// Returns the ids from a summary list, sorted because hosts finish in any order.
pub(super) fn ids(list: &[(String, String)]) -> Vec<&str> {
    let mut ids: Vec<&str> = list.iter().map(|(id, _)| id.as_str()).collect();
    ids.sort_unstable();
    ids
}

pub(super) fn ledger_ids(lab: &TestCluster, host: &str) -> Vec<String> {
    let ledger = Ledger::parse(lab.read(host, "state/ledger.json").as_deref());
    ledger.map_or_default(|ledger| ledger.resources.into_keys().collect())
}

#[tokio::test]
async fn run_applies_every_step_once() {
    let lab = TestCluster::new(STEPS);
    assert_eq!(lab.plan().await.counts(), [6, 0, 0, 2]);
    let summary = lab.run().await.unwrap();
    let RunSummary {
        changed, failed, skipped, deferred, unconverged: left, interrupted, aborted, run, ..
    } = &summary;
    assert_eq!((*changed, *interrupted, *aborted), (8, false, false), "{summary:?}");
    assert_eq!(summary.counts().iter().sum::<usize>(), 8);
    assert!(!run.is_empty() && lab.journal().contains(run) && !lab.has_note("cannot write the ledger"));
    assert!(failed.is_empty() && skipped.is_empty() && deferred.is_empty() && left.is_empty(), "{summary:?}");
    assert_eq!(lab.read("n2", "root/one").unwrap(), "one on n2\n");
    assert_eq!(ledger_ids(&lab, "n1").len(), 4);
    assert!(lab.plan().await.is_empty());
    let again = lab.run().await.unwrap();
    assert_eq!((again.changed, again.unconverged.len()), (0, 0));
}

#[tokio::test]
async fn journal_records_the_start_and_end_of_each_step() {
    let lab = TestCluster::new(STEPS);
    lab.run().await.unwrap();
    let journal = lab.journal();
    let lines: Vec<&str> = journal.lines().collect();
    assert!(lines[0].contains("run_started") && lines.last().unwrap().contains("run_ended"), "{journal}");
    for step in ["file:{}/one", "file:{}/two", "file:{}/word", "command:command"] {
        let id = format!("\"n1/{}\"", step.replace("{}", super::fake_host::ROOT));
        let at = |record: &str| lines.iter().position(|line| line.contains(record) && line.contains(&id));
        assert!(at("batch_started").unwrap() < at("step_ended").unwrap(), "{id}: {journal}");
    }
    assert!(journal.contains("-1\"") && !journal.contains("-0\""), "units are counted from 1: {journal}");
}

#[tokio::test]
async fn secrets_do_not_appear_in_events_journal_or_ledger() {
    let lab = TestCluster::new(STEPS);
    lab.run().await.unwrap();
    let secret = lab.model.secrets.get("patroni.rest").unwrap().expose();
    assert_eq!(lab.read("n1", "root/word").unwrap(), format!("word {secret}\n"));
    let events = lab.recorder.0.lock().unwrap();
    let serialized: Vec<String> = events.iter().map(|event| serde_json::to_string(event).unwrap()).collect();
    assert!(serialized.iter().any(|event| event.contains("word (patroni.rest)")), "the command printed it");
    let ledger_text = lab.read("n1", "state/ledger.json").unwrap();
    for text in serialized.iter().chain([&lab.journal(), &ledger_text]) {
        assert!(!text.contains(secret), "{text}");
    }
}

#[tokio::test]
async fn failure_skips_dependents_and_keeps_other_changes() {
    let lab = TestCluster::new(
        &STEPS.replace("content = \"two\\n\"", "content = \"two\\n\", validate = \"! grep -q two %s\""),
    );
    let summary = lab.run().await.unwrap();
    assert_eq!(ids(&summary.failed), ["n1/file:/hac-test-root/two", "n2/file:/hac-test-root/two"]);
    assert!(summary.failed[0].1.contains("the validation command rejected"), "{:?}", summary.failed);
    assert_eq!(ids(&summary.skipped), ["n1/command:command", "n2/command:command"]);
    assert!(summary.skipped.iter().any(|(_, because)| because == "n1/file:/hac-test-root/two"));
    assert_eq!(summary.skipped_by_playbook, [("base".to_owned(), 2)].into());
    assert_eq!((summary.changed, summary.unconverged.len()), (4, 0));
    assert_eq!(lab.read("n1", "root/done"), None);
    assert_eq!(ledger_ids(&lab, "n1"), ["n1/file:/hac-test-root/one", "n1/file:/hac-test-root/word"]);
}

#[tokio::test]
async fn fail_fast_starts_nothing_after_a_failure() {
    let only = "content = \"two\\n\", validate = \"[ {{ host.name }} = n2 ]\"";
    let only_n2 = STEPS.replace("content = \"two\\n\"", only);
    for fail_fast in [false, true] {
        let lab = TestCluster::new(&only_n2);
        let mut apply = lab.apply().await;
        apply.fail_fast = fail_fast;
        apply.parallelism.hosts = 1;
        let (_sender, stops) = tokio::sync::mpsc::unbounded_channel();
        let summary = apply.run_until(stops).await.unwrap();
        let n2 = ids(&summary.skipped).iter().filter(|id| id.starts_with("n2/")).count();
        assert_eq!((n2, summary.interrupted), (if fail_fast { 4 } else { 0 }, false), "{summary:?}");
        assert_eq!(lab.read("n2", "root/one").is_some(), !fail_fast);
        assert!(lab.read("n1", "root/one").is_some(), "what was begun is ended");
        let why = "not started because n1/file:/hac-test-root/two failed (--fail-fast)";
        let not_started = summary.skipped.iter().filter(|(_, because)| because == why).count();
        assert_eq!(not_started, if fail_fast { 4 } else { 0 }, "{summary:?}");
        assert_eq!(lab.has_note("starting no new steps (--fail-fast)"), fail_fast);
    }
}

#[tokio::test]
async fn failed_verification_names_the_differing_field() {
    let lab = TestCluster::new(&STEPS.replace("; echo done >ROOT/done", ""));
    let summary = lab.run().await.unwrap();
    assert_eq!(ids(&summary.failed), ["n1/command:command", "n2/command:command"]);
    assert!(
        summary.failed[0].1.ends_with("the resource still differs: done is \"\", not \"yes\""),
        "{summary:?}"
    );
}

#[tokio::test]
async fn a_verification_that_times_out_once_is_repeated() {
    let steps = r#"
[[step]]
name = "slow"
[step.command]
run       = "touch ROOT/done ROOT/busy"
unless    = "if rm ROOT/busy; then exit 124; fi; test -e ROOT/done"
sandboxed = false
"#;
    let summary = TestCluster::new(steps).run().await.unwrap();
    assert_eq!((summary.changed, ids(&summary.failed)), (2, Vec::new()), "{summary:?}");
}

#[tokio::test]
async fn resource_undone_by_another_step_is_reported_as_unconverged() {
    let fails = "[[step]]\nname = \"fails\"\ncommand = { run = \"false\", creates = \"ROOT/never\" }\n";
    let lab = TestCluster::new(&(STEPS.replace("echo done", "rm ROOT/one; echo done") + fails));
    let mut summary = lab.run().await.unwrap();
    assert_eq!(ids(&summary.failed), ["n1/command:fails", "n2/command:fails"], "{summary:?}");
    assert!(lab.has_note("n1/file:/hac-test-root/one differs after the run: "));
    summary.unconverged.sort();
    assert_eq!(summary.unconverged, ["n1/file:/hac-test-root/one", "n2/file:/hac-test-root/one"]);
}

#[tokio::test]
async fn resource_unreadable_after_the_run_is_deferred() {
    // This `unless` check succeeds the first time that it runs after the command, and times out from then
    // on.
    let guard = "unless = \"test -e ROOT/done || exit 1; test ! -e ROOT/told || exit 124; echo >ROOT/told\"";
    let lab = TestCluster::new(&STEPS.replace("creates = \"ROOT/done\"", guard));
    let summary = lab.run().await.unwrap();
    assert_eq!(ids(&summary.deferred), ["n1/command:command", "n2/command:command"], "{summary:?}");
    assert!(summary.unconverged.is_empty() && summary.unreachable, "{summary:?}");
    assert!(lab.has_note("raise `probe_timeout`"));
}

#[tokio::test]
async fn query_that_times_out_once_after_the_run_is_repeated_with_more_time() {
    // After the command, the second check times out, and the third takes longer than the usual 10 s.
    let guard = "unless = \"test -e ROOT/done || exit 1; echo >>ROOT/checks; \
                 case $(wc -l <ROOT/checks) in 2) exit 124 ;; 3) sleep 11 ;; esac\"";
    let lab = TestCluster::new(&STEPS.replace("creates = \"ROOT/done\"", guard));
    let summary = lab.run().await.unwrap();
    assert!(summary.deferred.is_empty() && !summary.unreachable, "{summary:?}");
    assert_eq!(lab.read("n1", "root/checks").unwrap().lines().count(), 3);
}

#[tokio::test]
async fn unreadable_resource_is_not_applied() {
    // A guard that times out is inconclusive, so its command must not run.
    let lab = TestCluster::new(&STEPS.replace("creates = \"ROOT/done\"", "unless = \"exit 124\""));
    let summary = lab.run().await.unwrap();
    assert_eq!(ids(&summary.failed), ["n1/command:command", "n2/command:command"]);
    let why = &summary.failed[0].1;
    assert!(why.contains("state is still unknown") && why.contains("timed out"), "{summary:?}");
    assert_eq!(lab.read("n1", "root/done"), None);
}

#[tokio::test]
async fn late_step_that_is_already_satisfied_does_not_run() {
    let lab = TestCluster::new(&STEPS.replace("creates = \"ROOT/done\"", "unless = \"test -e ROOT/one\""));
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, summary.failed.len()), (6, 0), "{summary:?}");
    assert_eq!(lab.read("n1", "root/done"), None);
}

#[tokio::test]
async fn unreadable_late_step_is_probed_again() {
    let guard = "unless = \"test ! -e ROOT/done || exit 0; echo >>ROOT/asked; test $(wc -l <ROOT/asked) -gt 5 || exit 124; exit 1\"";
    let lab = TestCluster::new(&STEPS.replace("creates = \"ROOT/done\"", guard));
    let summary = lab.run().await.unwrap();
    assert!(summary.failed.is_empty(), "{summary:?}");
    assert!(lab.read("n1", "root/done").is_some());
}

/// Starts a process that holds the lock of `host`, as another run would.
fn spawn_lock_holder(lab: &TestCluster, host: &str) -> Child {
    let run = lab.path(host, "run").display().to_string();
    let script =
        format!("exec 8>{run}/lock; flock 8; echo '1 eve on elsewhere' >{run}/holder; echo held; read x");
    let mut sh = Command::new("sh");
    let mut child = sh.args(["-c", &script]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.as_mut().unwrap().take(5)).read_line(&mut line).unwrap();
    assert_eq!(line, "held\n");
    child
}

#[tokio::test]
async fn lock_conflict_names_the_holder_and_writes_nothing() {
    let lab = TestCluster::new(STEPS);
    let mut other = spawn_lock_holder(&lab, "n2");
    let mut apply = lab.apply().await;
    // n2 must be locked although it is not selected, because both hosts may be in one group.
    apply.selection = lab.model.select(["", "", "n1"]);
    let (_sender, stops) = tokio::sync::mpsc::unbounded_channel();
    let result = apply.run_until(stops).await;
    let Err(ApplyError::Locked(busy)) = result else { panic!("{result:?}") };
    assert_eq!((busy.host.as_str(), busy.holder.description.as_str()), ("n2", "eve on elsewhere"));
    assert_eq!((lab.journal().as_str(), lab.read("n1", "root/one")), ("", None));
    assert!(!lab.state_dir().exists());
    drop(other.stdin.take());
    other.wait().unwrap();
}

#[tokio::test]
async fn unselected_hosts_are_unchanged() {
    let lab = TestCluster::new(STEPS);
    let mut apply = lab.apply().await;
    apply.selection = lab.model.select(["", "", "n1"]);
    let (_sender, stops) = tokio::sync::mpsc::unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    assert_eq!((summary.changed, summary.deferred.len()), (4, 4), "{summary:?}");
    assert_eq!((lab.read("n2", "root/one"), lab.read("n2", "state/ledger.json")), (None, None));
    assert_eq!(ledger_ids(&lab, "n1").len(), 4);
    let ended = lab
        .recorder
        .0
        .lock()
        .unwrap()
        .iter()
        .filter(
            |event| matches!(event, Event::StepEnded { host, outcome: Outcome::Changed, .. } if host == "n1"),
        )
        .count();
    assert_eq!(ended, 4);
}
