//! Tests of interrupted runs: lost connections, an unwritable journal and Ctrl-C. No step may count
//! as done unless a probe confirmed it.

use std::fs;
use std::time::Duration;

use tokio::sync::mpsc::unbounded_channel;

use super::applies::{STEPS, ids, ledger_ids};
use super::fake_host;
use super::test_cluster::TestCluster;
use crate::exec::ApplyError;
use crate::exec::event::Event;
use crate::plan::ledger::Ledger;
use crate::transport::tests::fake::FakeConnection;

/// The index of the first batch among a run's calls to a host. The calls before it take the lock,
/// probe the host and record ownership in the ledger.
const FIRST_BATCH_CALL: usize = 3;

#[tokio::test]
async fn batch_output_is_recovered_after_a_reconnect() {
    let mut lab = TestCluster::new(STEPS);
    lab.configure_host("n1", |fake| fake.lose_response_at(FIRST_BATCH_CALL));
    let (_sender, stops) = unbounded_channel();
    let mut apply = lab.apply().await;
    apply.step_timeout = Duration::from_secs(9);
    let summary = apply.run_until(stops).await.unwrap();
    assert_eq!((summary.changed, summary.failed.len()), (8, 0), "{summary:?}");
    assert!(lab.fakes["n1"].calls()[FIRST_BATCH_CALL + 1].contains("hacluster-"), "it asked for the unit");
    assert!(lab.plan().await.is_empty());
}

#[tokio::test]
async fn batch_with_lost_output_has_an_unknown_outcome() {
    let mut lab = TestCluster::new(STEPS);
    // Clear the host's `/run` directory, as a reboot does.
    let run = lab.path("n1", "run");
    let reboot = move |script: &str| {
        if script.contains(r#"[ -e "$output" ] || exit 1"#) {
            fs::remove_dir_all(&run).unwrap();
            fs::create_dir(&run).unwrap();
        }
        None
    };
    let dir = lab.path("n1", "");
    lab.configure_host("n1", |_| {
        fake_host::with_shell_fallback(
            FakeConnection::new("n1").lose_response_at(FIRST_BATCH_CALL).on_script(reboot),
            dir,
        )
    });
    let summary = lab.run().await.unwrap();
    let failed = ids(&summary.failed);
    assert_eq!(failed.len(), 3, "{summary:?}");
    assert!(failed.iter().all(|id| id.starts_with("n1/file:")));
    assert!(summary.failed.iter().all(|(_, why)| why.contains("outcome is unknown")), "{summary:?}");
    // The steps did run although their outcome was reported as unknown. The final probe found their
    // results, so the ledger lists them.
    assert_eq!(ledger_ids(&lab, "n1").len(), 3);
}

#[tokio::test]
async fn host_lost_during_a_batch_fails_only_its_own_steps() {
    let mut lab = TestCluster::new(STEPS);
    lab.configure_host("n1", |fake| fake.disconnect_at(FIRST_BATCH_CALL));
    let summary = lab.run().await.unwrap();
    assert_eq!(summary.changed, 4, "{summary:?}");
    assert_eq!(ids(&summary.failed).iter().filter(|id| id.starts_with("n1/file:")).count(), 3);
    assert_eq!(ids(&summary.skipped), ["n1/command:command"]);
    assert_eq!(ledger_ids(&lab, "n2").len(), 4);
}

#[tokio::test]
async fn step_fails_if_its_verification_probe_is_lost() {
    let mut lab = TestCluster::new(STEPS);
    lab.configure_host("n1", |fake| fake.disconnect_at(FIRST_BATCH_CALL + 1));
    let summary = lab.run().await.unwrap();
    assert_eq!(summary.failed.len(), 3, "{summary:?}");
    for (id, why) in &summary.failed {
        assert!(
            id.starts_with("n1/file:")
                && why.starts_with("the change was applied, but the result could not be verified"),
            "{why}"
        );
    }
}

#[tokio::test]
async fn a_host_lost_after_the_plan_is_deferred_and_the_other_is_done() {
    let mut lab = TestCluster::new(STEPS);
    lab.configure_host("n1", |fake| fake.disconnect_at(FIRST_BATCH_CALL - 2));
    let summary = lab.run().await.unwrap();
    assert!(summary.unreachable, "{summary:?}");
    assert_eq!((summary.changed, summary.deferred.len(), summary.failed.len()), (4, 4, 0), "{summary:?}");
}

#[tokio::test]
async fn a_host_lost_before_the_lock_is_deferred_and_the_other_is_done() {
    let mut lab = TestCluster::new(STEPS);
    lab.configure_host("n1", |fake| fake.disconnect_at(FIRST_BATCH_CALL - 3));
    let (_sender, stops) = unbounded_channel();
    let mut apply = lab.apply().await;
    // The unreachable host's steps are deferred even with `--auto-approve`, which reuses the plan's facts
    // instead of probing again.
    apply.auto_approve = true;
    let summary = apply.run_until(stops).await.unwrap();
    assert!(summary.unreachable, "{summary:?}");
    assert_eq!((summary.changed, summary.deferred.len(), summary.failed.len()), (4, 4, 0), "{summary:?}");
    let events = lab.recorder.0.lock().unwrap();
    assert!(events.contains(&Event::Locked { hosts: vec!["n2".to_owned()] }), "{events:?}");
}

#[tokio::test]
async fn a_selected_change_that_needs_a_lost_unselected_host_is_not_a_success() {
    let playbook = "[[step]]\nname = 'own'\nfile = { path = '/etc/own', content = 'a' }\n\
        [[step]]\nname = 'shared'\nonce = 'any'\nneeds = ['own']\nfile = { path = '/etc/shared', content = 'b' }";
    let mut lab = TestCluster::new(playbook);
    lab.configure_host("n2", |fake| fake.disconnect_at(FIRST_BATCH_CALL - 3));
    let (_sender, stops) = unbounded_channel();
    let mut apply = lab.apply().await;
    (apply.auto_approve, apply.selection) = (true, lab.model.select(["", "", "n1"]));
    let summary = apply.run_until(stops).await.unwrap();
    assert!(summary.deferred.iter().any(|(id, _)| id.ends_with("/etc/shared")), "{summary:?}");
    assert!(summary.unreachable, "{summary:?}");
}

#[tokio::test]
async fn run_aborts_if_no_host_can_be_locked() {
    let mut lab = TestCluster::new(STEPS);
    lab.configure_host("n1", |fake| fake.disconnect_at(FIRST_BATCH_CALL - 3));
    lab.configure_host("n2", |fake| fake.disconnect_at(FIRST_BATCH_CALL - 3));
    let result = lab.run().await;
    assert!(matches!(&result, Err(ApplyError::NoLock { host, .. }) if host == "n1"), "{result:?}");
    assert_eq!(lab.read("n2", "root/one"), None);
}

#[tokio::test]
async fn run_with_a_stale_fencing_token_writes_no_ledger() {
    // Simulate another run that takes the lock after this run's first batch has begun.
    let lab = TestCluster::new(&STEPS.replace("echo done", "echo 99 >/var/lib/hacluster/fence; echo done"));
    let summary = lab.run().await.unwrap();
    assert_eq!(summary.changed, 8);
    assert_eq!((ledger_ids(&lab, "n1").len(), ledger_ids(&lab, "n2").len()), (0, 0));
    let events = lab.recorder.0.lock().unwrap();
    let is_takeover_note =
        |event: &&Event| matches!(event, Event::Note { text } if text.contains("took over"));
    assert_eq!(events.iter().filter(is_takeover_note).count(), 2);
}

#[tokio::test]
async fn run_aborts_if_the_journal_cannot_be_written() {
    let lab = TestCluster::new(STEPS);
    fs::write(lab.state_dir(), "in the way").unwrap();
    let result = lab.run().await;
    assert!(matches!(result, Err(ApplyError::Journal(_))), "{result:?}");
    assert_eq!(lab.read("n1", "root/one"), None);
}

#[tokio::test]
async fn run_aborts_if_hosts_changed_since_the_plan() {
    let lab = TestCluster::new(STEPS);
    let apply = lab.apply().await;
    fs::write(lab.path("n2", "root/one"), "somebody else").unwrap();
    let (_sender, stops) = unbounded_channel();
    let result = apply.run_until(stops).await;
    let Err(ApplyError::StalePlan(id)) = &result else { panic!("{result:?}") };
    assert_eq!(id, "n2/file:/hac-test-root/one");
    assert_eq!(lab.read("n1", "root/one"), None);
}

#[tokio::test]
async fn first_ctrl_c_waits_for_running_batches() {
    let lab = TestCluster::new(STEPS);
    let summary = lab.run_with_interrupts(1).await.unwrap();
    assert!(summary.interrupted);
    // The batches that were already running finish on both hosts. The two commands belong to later batches
    // and are skipped.
    assert_eq!((summary.changed, ids(&summary.skipped).len()), (6, 2), "{summary:?}");
    assert!(lab.journal().contains("run_ended"));
    assert_eq!(ledger_ids(&lab, "n1").len(), 3);
}

/// The countdown starts just under 40 s, because two steps with a timeout of 20 s each are running.
#[tokio::test]
async fn countdown_after_ctrl_c_shows_hosts_and_remaining_time() {
    let step = |name: &str| {
        format!(
            "[[step]]\nname = \"{name}\"\ncommand = {{ name = \"{name}\", run = \"sleep 1 && touch ROOT/{name}\", creates = \"ROOT/{name}\" }}\n"
        )
    };
    let lab = TestCluster::new(&(step("one") + &step("two")));
    assert!(lab.run_with_interrupts(1).await.unwrap().interrupted);
    let events = lab.recorder.0.lock().unwrap();
    let is_countdown = |event: &Event| matches!(event, Event::Note { text } if text.contains("still waiting for n1, n2, at most 3"));
    assert!(events.iter().any(is_countdown), "{events:?}");
}

#[tokio::test]
async fn second_ctrl_c_leaves_batches_running_on_the_hosts() {
    let lab = TestCluster::new(STEPS);
    let summary = lab.run_with_interrupts(2).await.unwrap();
    assert!(summary.interrupted && summary.aborted);
    assert_eq!(summary.changed, 0);
    let unknown = summary.skipped.iter().filter(|(_, why)| why.contains("is unknown")).count();
    assert_eq!((unknown, summary.skipped.len()), (6, 8), "{summary:?}");
    assert!(!lab.journal().contains("run_ended"), "the next run must say that this one was cut");
    assert_eq!(ledger_ids(&lab, "n1").len(), 0, "nothing was seen to be done");
    let owned = Ledger::parse(lab.read("n1", "state/ledger.json").as_deref()).unwrap().owned;
    assert_eq!(owned.len(), 3, "what may have been made is known to be ours");
}

#[tokio::test]
async fn next_run_reports_that_the_previous_run_was_interrupted() {
    let lab = TestCluster::new(STEPS);
    lab.run_with_interrupts(2).await.unwrap();
    // Journals are ordered by their start time, which has a resolution of one second.
    tokio::time::sleep(Duration::from_millis(1100)).await;
    let summary = lab.run().await.unwrap();
    // The hosts have completed the batches that were left running.
    assert_eq!(summary.changed, 2, "{summary:?}");
    let events = lab.recorder.0.lock().unwrap();
    assert!(events.iter().any(|event| matches!(event, Event::Resumed { .. })));
}

#[tokio::test]
async fn ctrl_c_before_anything_runs_changes_nothing() {
    let lab = TestCluster::new(STEPS);
    let (sender, stops) = unbounded_channel();
    sender.send(()).unwrap();
    let summary = lab.run_until(stops).await.unwrap();
    assert!(summary.interrupted && !summary.run.is_empty());
    assert_eq!((lab.read("n1", "root/one"), lab.journal()), (None, String::new()));
}

#[tokio::test]
async fn recent_facts_are_not_probed_again_under_the_lock() {
    let lab = TestCluster::new(STEPS);
    let mut apply = lab.apply().await;
    apply.auto_approve = true;
    let (_sender, stops) = unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    assert_eq!(summary.changed, 8, "{summary:?}");
    // The first batch directly follows the lock and the first ledger write, without another probe.
    assert!(lab.fakes["n1"].calls()[FIRST_BATCH_CALL - 1].contains("hacluster-"));
}

#[tokio::test]
async fn facts_are_probed_again_if_another_run_held_the_lock() {
    let lab = TestCluster::new(STEPS);
    let mut apply = lab.apply().await;
    apply.auto_approve = true;
    fs::write(lab.path("n1", "state/fence"), "7\n").unwrap();
    let (_sender, stops) = unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    assert_eq!(summary.changed, 8, "{summary:?}");
    assert!(lab.fakes["n1"].calls()[FIRST_BATCH_CALL].contains("hacluster-"));
}
