//! Tests of changes that could lock hacluster out of a host. They run on one host at a time and are
//! reverted if no new connection succeeds.

use std::collections::BTreeMap;
use std::sync::Mutex;

use super::TestModel;
use super::applies::ids;
use super::fake_host::with_shell_fallback;
use super::serial::{schedule_with_changes, start_next_work};
use super::simulation::{Simulation, all_changing_tasks, steps_of};
use super::test_cluster::TestCluster;
use crate::exec::event::Event;
use crate::facts::View;
use crate::playbook::expand::Resource;
use crate::playbook::resource::Kind;
use crate::transport::Output;
use crate::transport::tests::fake::FakeConnection;

const STEPS: &str = r#"
[[step]]
name = "one"
confirm = true
file = { path = "ROOT/one", content = "one\n", OWN }

[[step]]
name = "two"
confirm = true
after = ["one"]
file = { path = "ROOT/two", content = "two\n", OWN }

[[step]]
name = "other"
file = { path = "ROOT/other", content = "other\n", OWN }
"#;

const NOTIFYING_STEPS: &str = r#"
[[step]]
name    = "settings"
confirm = true
notify  = ["service"]
file    = { path = "/etc/one", content = "one\n" }

[[step]]
name    = "before"
command = { name = "before", run = "true", creates = "/before" }

[[step]]
name  = "service"
after = ["before"]
unit  = { name = "a", state = "started", on_change = "reload" }
"#;

/// A change and the reload of its unit share a batch. Otherwise a power failure between the
/// confirmation and the reload would leave an untested change in place.
#[test]
fn change_and_its_notified_unit_share_a_batch() {
    let notifying = TestModel::tiny(NOTIFYING_STEPS, None);
    for cluster in [&notifying, TestModel::lab()] {
        let pairs = change_unit_pairs(cluster);
        assert_ne!(pairs, []);
        for seed in 1..16 {
            let sim = Simulation::new(cluster, all_changing_tasks(cluster), &BTreeMap::new(), seed).run();
            for (change, unit) in &pairs {
                let steps = sim.log.iter().map(steps_of).find(|steps| steps.contains(change)).unwrap();
                assert!(steps.contains(unit), "{} goes without {}", cluster.id(*change), cluster.id(*unit));
            }
        }
    }
}

/// Returns the steps of the first work that starts if only `changes` have a change.
fn first_work(steps: &str, changes: &[&str]) -> String {
    let cluster = TestModel::tiny(steps, None);
    start_next_work(&cluster, &mut schedule_with_changes(&cluster, changes), &View::default()).1
}

#[test]
fn change_waits_only_for_dependencies_of_its_own_unit() {
    let (change, unit, before) = ("n1/etc/one", "n1/unit:a", "n1/command:before");
    assert_eq!(
        first_work(NOTIFYING_STEPS, &[change, unit, "n2/command:before", "n2/unit:a"]),
        "n1/etc/one n1/unit:a"
    );
    assert_eq!(first_work(NOTIFYING_STEPS, &[change, unit, before]), before);
    // If a dependency also has `confirm = true`, it joins the same batch, even with an unchanged step in
    // between.
    let two = "confirm = true\nfile = { path = \"/etc/two\", content = \"2\" }\n\
               [[step]]\nname = \"idle\"\nafter = [\"before\"]\nfile = { path = \"/idle\", content = \"\" }";
    let along = NOTIFYING_STEPS
        .replace("command = { name = \"before\", run = \"true\", creates = \"/before\" }", two)
        .replace("after = [\"before\"]\nunit", "after = [\"before\", \"idle\"]\nunit");
    assert_eq!(first_work(&along, &[change, unit, "n1/etc/two"]), "n1/etc/one n1/etc/two n1/unit:a");
}

/// Returns each change with `confirm = true`, paired with each unit that it notifies on its host.
fn change_unit_pairs(cluster: &TestModel) -> Vec<(usize, usize)> {
    let all = || cluster.resources.iter().enumerate();
    let notifies = |change: &Resource, other: &Resource| match &other.kind {
        Kind::Unit(unit) => {
            other.hosts == change.hosts && change.notifies.iter().any(|(name, _)| *name == unit.full_name())
        }
        _ => false,
    };
    all()
        .filter(|(_, change)| change.confirm)
        .flat_map(|(at, change)| {
            all().filter(move |(_, other)| notifies(change, other)).map(move |(unit, _)| (at, unit))
        })
        .collect()
}

/// Makes a host refuse the first `times` confirmation attempts, and any more until `until` exists on it.
fn refuse_confirmations(lab: &mut TestCluster, name: &str, times: usize, until: Option<&str>) {
    let until = until.map(|file| lab.path(name, file));
    let left = Mutex::new(times);
    let dir = lab.path(name, "");
    let refuse = move |script: &str| {
        let mut left = left.lock().unwrap();
        if !script.contains("\nhac_confirm ") || (*left == 0 && until.iter().all(|file| file.exists())) {
            return None;
        }
        *left = left.saturating_sub(1);
        Some(Output { status: 255, stderr: b"Connection refused".to_vec(), ..Output::default() })
    };
    lab.configure_host(name, |_| with_shell_fallback(FakeConnection::new(name).on_script(refuse), dir));
}

#[tokio::test]
async fn change_is_kept_if_a_new_connection_confirms_it() {
    let mut lab = TestCluster::new(STEPS);
    refuse_confirmations(&mut lab, "n1", 2, None);
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, summary.failed.len()), (6, 0), "{summary:?}");
    let events = lab.recorder.0.lock().unwrap();
    let confirmed =
        |event: &&Event| matches!(event, Event::Note { text } if text.contains("so the change is confirmed"));
    assert_eq!(events.iter().filter(confirmed).count(), 2);
    assert_eq!(lab.read("n1", "root/two").as_deref(), Some("two\n"));
}

#[tokio::test]
async fn locked_out_host_reverts_and_other_hosts_are_skipped() {
    let mut lab = TestCluster::new(STEPS);
    // Both hosts refuse the confirmation, because the run may change either host first.
    for host in ["n1", "n2"] {
        refuse_confirmations(&mut lab, host, 4, Some("state/undo/.guard/reverted"));
    }
    let summary = lab.run().await.unwrap();
    let first = &summary.failed[0].0[..2];
    let other = if first == "n1" { "n2" } else { "n1" };
    let both = |host: &str| ["one", "two"].map(|name| format!("{host}/file:/hac-test-root/{name}"));
    assert_eq!(ids(&summary.failed), both(first), "{summary:?}");
    insta::assert_snapshot!(summary.failed[0].1.replace(first, "n1"), @"cannot open a new SSH connection within 2 s (Connection refused): n1 rolled back the change and is reachable again");
    assert_eq!(ids(&summary.skipped), both(other));
    assert!(summary.unconverged.is_empty(), "{summary:?}");
    for host in ["n1", "n2"] {
        assert_eq!((lab.read(host, "root/one"), lab.read(host, "root/two")), (None, None));
        assert!(lab.read(host, "root/other").is_some());
    }
    assert_eq!(lab.plan().await.counts(), [4, 0, 0, 0]);
}
