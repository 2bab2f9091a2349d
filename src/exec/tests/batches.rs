//! Tests of batches that end abnormally: which step is blamed, and with which message.

use std::time::Duration;

use tokio::sync::mpsc::unbounded_channel;

use super::applies::{STEPS, ids};
use super::fake_host;
use super::test_cluster::TestCluster;
use crate::exec::event::Outcome;
use crate::transport::Output;
use crate::transport::tests::fake::FakeConnection;

/// A batch cannot start if `/run` is full, for example. Its error output may contain secrets and
/// must be redacted.
#[tokio::test]
async fn batch_that_cannot_start_reports_a_redacted_error() {
    let mut lab = TestCluster::new(STEPS);
    let secret = lab.model.secrets.get("patroni.rest").unwrap().expose();
    let full = Output { status: 1, stderr: format!("no room for {secret}").into(), ..Output::default() };
    let dir = lab.path("n1", "");
    lab.configure_host("n1", |_| {
        fake_host::with_shell_fallback(FakeConnection::new("n1").on("RuntimeMaxSec", full), dir)
    });
    let summary = lab.run().await.unwrap();
    let failed: Vec<&str> = summary.failed.iter().map(|(_, why)| why.as_str()).collect();
    assert_eq!(failed, ["the step did not run: no room for (patroni.rest)"; 3], "{summary:?}");
}

/// The timeout of a batch is the sum of the timeouts of its steps.
#[tokio::test]
async fn timed_out_batch_is_stopped_and_shows_its_output() {
    let step = |name: &str| {
        format!(
            "[[step]]\nname = \"{name}\"\ncommand = {{ name = \"{name}\", \
             run = \"echo half way; sleep 9\", creates = \"ROOT/never\" }}\n"
        )
    };
    let lab = TestCluster::new(&(step("a") + &step("b")));
    let mut apply = lab.apply().await;
    apply.selection = lab.model.select(["", "", "n1"]);
    apply.step_timeout = Duration::from_secs(1);
    let (_sender, stops) = unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    let failed: Vec<&str> = summary.failed.iter().map(|(_, why)| why.as_str()).collect();
    let stopped = "half way\nthe step timed out after 2 s, or the node went down";
    assert_eq!(failed, [stopped, "the step did not run: an earlier step was interrupted"], "{summary:?}");
}

/// A batch fails if another run has taken the host's lock since this run acquired it.
#[tokio::test]
async fn batch_with_a_stale_fencing_token_fails() {
    let lab = TestCluster::new(STEPS);
    std::fs::write(lab.path("n1", "state/fence"), "9\n").unwrap();
    let mut worker = lab.worker().await;
    worker.lock.fences = [("n1".to_owned(), 8)].into();
    let one = lab.model.find("n1/file:/hac-test-root/one");
    let why = "the step did not run: another hacluster run took over".to_owned();
    assert_eq!(worker.run_batch("n1", &[(one, vec![])]).await, [(one, Outcome::Failed { why })]);
}

#[tokio::test]
async fn skipped_step_names_the_failed_step_of_its_batch() {
    let lab = TestCluster::new(
        &STEPS
            .replace("content = \"two\\n\"", "content = \"two\\n\", validate = \"false\"")
            .replace("command = {", "file = { path = \"ROOT/last\", content = \"1\", OWN }\n#"),
    );
    let summary = lab.run().await.unwrap();
    assert_eq!(ids(&summary.skipped), ["n1/file:/hac-test-root/last", "n2/file:/hac-test-root/last"]);
    assert!(summary.skipped.iter().any(|(_, because)| because == "n1/file:/hac-test-root/two"));
}
