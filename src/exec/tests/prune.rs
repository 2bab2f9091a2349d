//! End-to-end runs that remove orphaned resources or encounter unmanaged files.

use std::fs;

use super::applies::ids;
use super::fake_host::ROOT;
use super::test_cluster::TestCluster;
use crate::exec::ApplyError;
use crate::exec::event::{Event, Outcome};
use crate::plan::ledger::Ledger;

const STEPS: &str = r#"
[[step]]
name = "folder"
directory = { path = "ROOT/app", OWN }

[[step]]
name = "file"
file = { path = "ROOT/app/a.conf", content = "a\n", OWN }

[[step]]
name = "link"
link = { path = "ROOT/app/link", target = "a.conf" }

[[step]]
name = "data"
directory = { path = "ROOT/data", data = true, OWN }

[[step]]
name = "other"
file = { path = "ROOT/other", content = "o\n", OWN }
"#;

/// A playbook that contains only the last step of `STEPS`, under a different name.
const REDUCED_STEPS: &str = r#"
[[step]]
name = "called otherwise"
file = { path = "ROOT/other", content = "o\n", OWN }
"#;

fn owned_ids(lab: &TestCluster, host: &str) -> Vec<String> {
    let ledger = Ledger::parse(lab.read(host, "state/ledger.json").as_deref()).unwrap();
    let name = |id: String| id.replace(&format!("{host}/"), "").replace(ROOT, "");
    ledger.owned.into_keys().map(name).collect()
}

/// Returns the ids of the changed steps on `host`, in the order in which they ended.
fn changed_ids(lab: &TestCluster, host: &str) -> Vec<String> {
    let events = lab.recorder.0.lock().unwrap();
    let ended = events.iter().filter_map(|event| match event {
        Event::StepEnded { host: at, id, outcome: Outcome::Changed, .. } if at == host => {
            Some(id.replace(&format!("{host}/"), "").replace(ROOT, ""))
        }
        _ => None,
    });
    ended.collect()
}

#[tokio::test]
async fn orphans_are_removed_and_data_is_kept_until_destroy_is_allowed() {
    let mut lab = TestCluster::new(STEPS);
    lab.run().await.unwrap();
    fs::write(lab.path("n1", "root/data/rows"), "precious").unwrap();
    lab.set_steps(REDUCED_STEPS, false).await;
    let plan = lab.plan().await;
    assert_eq!(plan.counts(), [0, 0, 6, 0], "a step of another name is none of them");
    let mut stays: Vec<_> =
        plan.retained_orphans().map(|(host, label, why)| format!("{host} {label} {why}")).collect();
    stays.sort();
    assert_eq!(stays.len(), 2, "{stays:?}");
    assert!(stays[0].starts_with("n1 directory:/hac-test-root/data it is a data directory"), "{stays:?}");
    lab.recorder.0.lock().unwrap().clear();
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, summary.failed.len(), summary.unconverged.len()), (6, 0, 0), "{summary:?}");
    let order = changed_ids(&lab, "n1");
    assert_eq!((order.len(), order.last().map(String::as_str)), (3, Some("directory:/app")), "{order:?}");
    assert!(!lab.path("n1", "root/app").exists());
    assert_eq!(owned_ids(&lab, "n1"), ["directory:/data", "file:/other"]);
    assert!(lab.plan().await.is_empty(), "a kept resource is not a change");

    lab.set_steps(REDUCED_STEPS, true).await;
    assert_eq!(lab.run().await.unwrap().changed, 2);
    assert!(!lab.path("n1", "root/data").exists());
    assert_eq!(owned_ids(&lab, "n1"), ["file:/other"]);
}

/// When only a removal is selected, the host's other pending changes are not applied and do not
/// block the removal.
#[tokio::test]
async fn removal_can_be_selected_alone() {
    let mut lab = TestCluster::new(STEPS);
    lab.run().await.unwrap();
    lab.set_steps(&REDUCED_STEPS.replace("o\\n", "new\\n"), false).await;
    let selection = lab.model.select(["n1/directory:*/app", "", ""]);
    let mut apply = lab.apply().await;
    apply.selection = selection;
    let (_sender, stops) = tokio::sync::mpsc::unbounded_channel();
    let summary = apply.run_until(stops).await.unwrap();
    assert_eq!(
        (summary.changed, summary.deferred.len(), summary.unconverged.len()),
        (3, 5, 0),
        "{summary:?}"
    );
    assert!(!lab.path("n1", "root/app").exists() && lab.path("n2", "root/app").exists());
    assert_eq!(lab.read("n1", "root/other").as_deref(), Some("o\n"));
    assert_eq!(owned_ids(&lab, "n1"), ["directory:/data", "file:/other"]);
}

#[tokio::test]
async fn directory_with_an_unmanaged_file_is_kept() {
    let mut lab = TestCluster::new(STEPS);
    lab.run().await.unwrap();
    fs::write(lab.path("n1", "root/app/theirs"), "").unwrap();
    lab.set_steps(REDUCED_STEPS, true).await;
    let plan = lab.plan().await;
    let stays: Vec<_> =
        plan.retained_orphans().map(|(host, label, why)| format!("{host} {label}: {why}")).collect();
    assert_eq!(stays, ["n1 directory:/hac-test-root/app: it is not empty: theirs"]);
    lab.run().await.unwrap();
    assert!(lab.path("n1", "root/app/theirs").exists() && !lab.path("n2", "root/app").exists());
    assert_eq!(owned_ids(&lab, "n1"), ["directory:/app", "file:/other"]);
}

#[tokio::test]
async fn preexisting_file_is_forgotten_instead_of_removed() {
    let mut lab = TestCluster::new(STEPS);
    fs::write(lab.path("n1", "root/other"), "o\n").unwrap();
    lab.run().await.unwrap();
    let rest = STEPS.split("[[step]]\nname = \"other\"").next().unwrap();
    lab.set_steps(rest, false).await;
    let plan = lab.plan().await;
    assert_eq!((plan.counts(), plan.changes().count()), ([0, 0, 1, 0], 2));
    let summary = lab.run().await.unwrap();
    assert_eq!((summary.changed, summary.unconverged.len()), (1, 0), "{summary:?}");
    assert!(lab.path("n1", "root/other").exists() && !lab.path("n2", "root/other").exists());
    assert!(!owned_ids(&lab, "n1").contains(&"file:/other".to_owned()));
    assert!(lab.plan().await.is_empty());
}

#[tokio::test]
async fn files_created_by_an_interrupted_run_count_as_managed() {
    let mut lab = TestCluster::new(STEPS);
    assert!(lab.run_with_interrupts(2).await.unwrap().interrupted);
    // The abandoned batch continues on the host and creates the file.
    fs::write(lab.path("n1", "root/other"), "o\n").unwrap();
    lab.set_steps(&STEPS.replace("\"o\\n\"", "\"new\\n\""), false).await;
    assert_eq!(lab.plan().await.foreign_conflicts().count(), 0);
}

#[tokio::test]
async fn unmanaged_file_is_not_overwritten() {
    let mut lab = TestCluster::new(STEPS);
    fs::write(lab.path("n1", "root/other"), "theirs\n").unwrap();
    let plan = lab.plan().await;
    let conflicts: Vec<&str> = plan.foreign_conflicts().map(|a| a.id.as_str()).collect();
    assert_eq!(conflicts, ["n1/file:/hac-test-root/other"]);
    assert!(!plan.is_empty());
    let owner_queries = plan.package_ownership_needs();
    assert_eq!(owner_queries.keys().collect::<Vec<_>>(), ["n1"], "a package may have brought it");
    assert!(owner_queries["n1"].package_defaults.contains("/hac-test-root/other"));
    let result = lab.run().await;
    assert!(matches!(result, Err(ApplyError::UnmanagedFiles(_))), "{result:?}");
    assert_eq!(
        (lab.read("n2", "root/other"), lab.read("n1", "root/other").as_deref()),
        (None, Some("theirs\n"))
    );

    lab.set_steps(&STEPS.replace("content = \"o\\n\"", "content = \"o\\n\", overwrite = true"), false).await;
    assert_eq!(lab.plan().await.foreign_conflicts().count(), 0);
    let summary = lab.run().await.unwrap();
    assert!(ids(&summary.failed).is_empty() && summary.unconverged.is_empty(), "{summary:?}");
    assert_eq!(lab.read("n1", "root/other").as_deref(), Some("o\n"));
    let kept = format!("state/previous/{}{}", summary.run, lab.path("n1", "root/other").display());
    assert_eq!(lab.read("n1", &kept).as_deref(), Some("theirs\n"));
}
