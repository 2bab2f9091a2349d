//! Tests of what a run records in the hosts' ledgers and in the local journal.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;

use tokio::sync::mpsc::unbounded_channel;

use super::applies::{STEPS, ids, ledger};
use super::lab::Lab;
use crate::exec::Summary;
use crate::ledger::Ledger;

/// Applies the plan with a flattened inventory that contains only `value`.
async fn run(lab: &Lab, value: &str) -> Summary {
    let (_heard, stops) = unbounded_channel();
    let mut apply = lab.apply().await;
    apply.inventory = [("node".to_owned(), value.to_owned())].into();
    apply.run_until(stops).await.unwrap()
}

fn inventory(lab: &Lab, host: &str) -> BTreeMap<String, String> {
    Ledger::read(lab.read(host, "state/ledger.json").as_deref()).unwrap().inventory
}

#[tokio::test]
async fn a_host_keeps_the_inventory_that_it_has_wholly() {
    let mut lab = Lab::new(&STEPS.replace("; echo done", "; [ {{ host.name }} = n2 ] && echo done"));
    assert_eq!(ids(&run(&lab, "1").await.failed), ["n1/command:command"]);
    let kept = |value: &str| BTreeMap::from([("node".to_owned(), value.to_owned())]);
    assert_eq!(["n1", "n2"].map(|host| inventory(&lab, host)), [BTreeMap::new(), kept("1")]);
    lab.ask_for(STEPS, false).await;
    for value in ["2", "3"] {
        assert!(run(&lab, value).await.failed.is_empty());
        assert_eq!(["n1", "n2"].map(|host| inventory(&lab, host)), [kept(value), kept(value)], "{value}");
    }
}

/// A different host may be the leader in the next run.
#[tokio::test]
async fn what_runs_once_is_known_wherever_it_may_run() {
    let step = |name: &str| {
        format!(
            "[[step]]\nname = \"{name}\"\nonce = \"first\"\n\
             command = {{ name = \"{name}\", run = \"touch ROOT/{name}\", unless = \"test -e ROOT/{name}\" }}\n"
        )
    };
    let mut lab = Lab::new(&(step("both") + &step("one")));
    let one = lab.world.find("cluster/command:one");
    lab.world.resources[one].hosts.truncate(1);
    assert_eq!(lab.run().await.unwrap().changed, 2);
    assert_eq!(ledger(&lab, "n1"), ["cluster/command:both", "cluster/command:one"]);
    assert_eq!(ledger(&lab, "n2"), ["cluster/command:both"]);
}

/// Syncing `/dev/null` fails, as it would on a broken local disk.
#[tokio::test]
async fn a_journal_that_is_not_on_the_disk_is_told() {
    let lab = Lab::new(STEPS);
    let runs = lab.state_dir().join("tiny/runs");
    fs::create_dir_all(&runs).unwrap();
    symlink("/dev/null", runs.join("run.jsonl")).unwrap();
    lab.worker().await.commit();
    assert!(lab.told("cannot write the journal: "));
}

#[tokio::test]
async fn a_step_that_had_nothing_to_do_is_not_counted_as_skipped() {
    let steps = STEPS.replace("command = {", "file = { path = \"ROOT/last\", content = \"1\", OWN }\n#");
    let mut lab = Lab::new(&steps);
    lab.run().await.unwrap();
    lab.ask_for(&steps.replace("\"two\\n\"", "\"2\\n\", validate = \"false\""), false).await;
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.failed.len(), summary.skipped.len()), (2, 0), "{summary:?}");
}
