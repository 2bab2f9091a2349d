//! Tests of what a run records in the hosts' ledgers and in the local journal.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;

use tokio::sync::mpsc::unbounded_channel;

use super::applies::{STEPS, ids, ledger_ids};
use super::test_cluster::TestCluster;
use crate::exec::RunSummary;
use crate::plan::ledger::Ledger;

/// Applies the plan with a flattened inventory that contains only `value`.
async fn run(lab: &TestCluster, value: &str) -> RunSummary {
    let (_sender, stops) = unbounded_channel();
    let mut apply = lab.apply().await;
    apply.inventory = [("node".to_owned(), value.to_owned())].into();
    apply.run_until(stops).await.unwrap()
}

fn inventory(lab: &TestCluster, host: &str) -> BTreeMap<String, String> {
    Ledger::parse(lab.read(host, "state/ledger.json").as_deref()).unwrap().inventory
}

#[tokio::test]
async fn ledger_stores_the_inventory_only_if_the_host_converged() {
    let mut lab = TestCluster::new(&STEPS.replace("; echo done", "; [ {{ host.name }} = n2 ] && echo done"));
    assert_eq!(ids(&run(&lab, "1").await.failed), ["n1/command:command"]);
    let stored = |value: &str| BTreeMap::from([("node".to_owned(), value.to_owned())]);
    assert_eq!(["n1", "n2"].map(|host| inventory(&lab, host)), [BTreeMap::new(), stored("1")]);
    lab.set_steps(STEPS, false).await;
    for value in ["2", "3"] {
        assert_eq!(run(&lab, value).await.failed, []);
        assert_eq!(["n1", "n2"].map(|host| inventory(&lab, host)), [stored(value), stored(value)], "{value}");
    }
}

/// A run-once step is recorded on every host where it may run, because a different host may be the
/// leader in the next run.
#[tokio::test]
async fn run_once_step_is_recorded_on_every_eligible_host() {
    let step = |name: &str| {
        format!(
            "[[step]]\nname = \"{name}\"\nonce = \"first\"\n\
             command = {{ name = \"{name}\", run = \"touch ROOT/{name}\", unless = \"test -e ROOT/{name}\" }}\n"
        )
    };
    let mut lab = TestCluster::new(&(step("both") + &step("one")));
    let one = lab.model.find("cluster/command:one");
    lab.model.resources[one].hosts.truncate(1);
    assert_eq!(lab.run().await.unwrap().changed, 2);
    assert_eq!(ledger_ids(&lab, "n1"), ["cluster/command:both", "cluster/command:one"]);
    assert_eq!(ledger_ids(&lab, "n2"), ["cluster/command:both"]);
}

/// The test syncs the journal to `/dev/null`, which fails as a faulty local disk would.
#[tokio::test]
async fn journal_sync_failure_is_reported() {
    let lab = TestCluster::new(STEPS);
    let runs = lab.state_dir().join("tiny/runs");
    fs::create_dir_all(&runs).unwrap();
    symlink("/dev/null", runs.join("run.jsonl")).unwrap();
    lab.worker().await.commit_journal();
    assert!(lab.has_note("cannot write the journal: "));
}

#[tokio::test]
async fn a_step_that_had_nothing_to_do_is_not_counted_as_skipped() {
    let steps = STEPS.replace("command = {", "file = { path = \"ROOT/last\", content = \"1\", OWN }\n#");
    let mut lab = TestCluster::new(&steps);
    lab.run().await.unwrap();
    lab.set_steps(&steps.replace("\"two\\n\"", "\"2\\n\", validate = \"false\""), false).await;
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.failed.len(), summary.skipped.len()), (2, 0), "{summary:?}");
}
