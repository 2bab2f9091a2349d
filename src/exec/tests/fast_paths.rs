//! Tests that a run needs few daemon-reloads and probes.

use super::applies::ids;
use super::test_cluster::TestCluster;
use crate::exec::batch::compose::ordered_batch;
use crate::exec::mutex::lock;

const STEPS: &str = r#"
[[step]]
name = "folder"
directory = { path = "ROOT/in", mode = "0750", OWN }

[[step]]
name = "one"
file = { path = "ROOT/in/one", content = "it's (one\n", OWN }

[[step]]
name = "empty"
file = { path = "ROOT/in/empty", content = "", OWN }

[[step]]
name = "checked"
file = { path = "ROOT/checked", content = "x", validate = "true", OWN }

[[step]]
name = "a"
unit = { name = "a", state = "started" }

[[step]]
name = "b"
unit = { name = "b", state = "started" }

[[step]]
name = "c"
after = ["b"]
unit = { name = "c", state = "started" }

[[step]]
name = "late"
after = ["c"]
file = { path = "ROOT/late", content = "x", OWN }
"#;

/// Returns the step names of the batch that is built from `order`.
async fn describe_batch(order: &[&str], guard: Option<&str>) -> String {
    let lab = TestCluster::new(STEPS);
    let worker = lab.worker().await;
    let name = |index: usize| lab.model.resources[index].step.to_string();
    let find = |step: &&str| {
        let mut all = lab.model.resources.iter();
        (all.position(|r| r.step == **step && r.host() == Some("n1")).unwrap(), Vec::new())
    };
    let order: Vec<_> = order.iter().map(find).collect();
    let (steps, _) = ordered_batch(&worker.planner, &lock(&worker.assessments), &order, guard);
    steps.iter().map(|step| name(lab.model.find(&step.ids[0]))).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn files_come_before_units_that_they_do_not_depend_on() {
    let order = ["a", "folder", "b", "one", "checked", "empty", "c", "late"];
    assert_eq!(describe_batch(&order, None).await, "folder one checked empty a b c late");
    assert_eq!(describe_batch(&order, Some("id")).await, order.join(" "));
}

#[tokio::test]
async fn first_apply_probes_each_host_once_after_its_batch() {
    let lab = TestCluster::new(STEPS);
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, summary.failed.len(), summary.unconverged.len()), (16, 0, 0), "{summary:?}");
    assert_eq!(lab.read("n1", "root/in/one").as_deref(), Some("it's (one\n"));
    let calls = lab.fakes["n1"].calls();
    let after = calls.iter().skip_while(|script| !script.contains("RuntimeMaxSec"));
    assert_eq!(after.filter(|script| script.contains("\n__END__\n")).count(), 1);
    assert_eq!(lab.plan().await.changes().count(), 0);
}

/// A host with a guard command such as `unless` is probed again at the end of the run, because the
/// guard's result may change when the other hosts finish.
#[tokio::test]
async fn host_with_a_check_is_probed_again_at_the_end() {
    let check =
        "[[step]]\nname = \"look\"\ncommand = { name = \"look\", run = \"true\", unless = \"true\" }\n";
    let lab = TestCluster::new(&format!("{STEPS}{check}"));
    let worker = lab.worker().await;
    let all: Vec<usize> =
        lock(&worker.assessments).values().filter(|a| a.host == "n1").map(|a| a.index).collect();
    worker.verify("n1", &all).await;
    assert!(!worker.freshness.has_fresh_probe("n1"));
}

#[tokio::test]
async fn a_file_that_cannot_be_written_fails_only_its_own_step() {
    let lab =
        TestCluster::new(&STEPS.replace("content = \"\", OWN", "content = \"\", owner = \"nobody-here\""));
    let summary = lab.run().await.unwrap();
    assert_eq!(ids(&summary.failed), ["n1/file:/hac-test-root/in/empty", "n2/file:/hac-test-root/in/empty"]);
    assert!(summary.failed[0].1.contains("invalid user"), "{summary:?}");
    assert_eq!(summary.changed, 14);
}
