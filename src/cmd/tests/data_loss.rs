//! Tests that a plan names the data that it abandons or destroys, and is refused without `--allow-destroy`.

use super::{TestProject, converged_sections, fake_host_with, fake_probers, quiet_ui};
use crate::cmd::node::remove::describe_abandoned_stores;
use crate::pipeline::snapshot::{PlanSnapshot, SnapshotOptions, take_snapshot};
use crate::plan::PlanPermissions;
use crate::plan::ledger::{Ledger, StoreRecord};
use crate::playbook::resource::Change;
use crate::report::error::Reason;

const FIRST_STEP: &str = "[[step]]\nname    = \"packages\"";
const GUARD_FAILS: (&str, &str) = ("checks", "NONCE item 0\n\nNONCE done 1");

/// Plans with a pending change, for nodes whose ledgers record /srv/old with `entries` in it.
async fn plan(project: &TestProject, entries: &str, destroy: bool) -> PlanSnapshot {
    let mut workspace = project.workspace();
    let is_replicated = workspace.stores.iter().any(|store| store.is_replicated);
    let hosts = ["n1", "n2"].map(|name| {
        let sections = converged_sections(&workspace, name);
        let (text, salt) = sections.last().unwrap().1.split_once('\n').unwrap();
        let mut ledger: Ledger = serde_json::from_str(text).unwrap();
        ledger.stores.insert(StoreRecord { name: "files".into(), path: "/srv/old".into(), is_replicated });
        let ledger = format!("{}\n{salt}", serde_json::to_string(&ledger).unwrap());
        let entries = format!("NONCE item 0\n{entries}\nNONCE done 0");
        (name, fake_host_with(&sections, &[("ledger", &ledger), ("entries", &entries), GUARD_FAILS]))
    });
    let allowed = PlanPermissions { destroy, adopt: Vec::new() };
    let options = SnapshotOptions { allowed, ..SnapshotOptions::default() };
    take_snapshot(&mut workspace, &quiet_ui(), &fake_probers(&hosts), &options, &()).await.unwrap()
}

fn project_with(keys: &str) -> TestProject {
    let project = TestProject::new().with_secrets();
    project.edit_playbook(FIRST_STEP, &format!("[[data]]\nname = \"files\"\n{keys}\n{FIRST_STEP}"));
    project
}

#[tokio::test]
async fn abandoning_a_path_with_contents_requires_permission() {
    let project = project_with("paths = [\"/srv/{{ 'old' if host.name == 'n1' else 'new' }}\"]");
    let loss = "the data of files in /srv/old on n2 is abandoned: it stays on the disk, unused and without new backups";
    assert_eq!(
        plan(&project, "note", false).await.refusals,
        [format!("{loss}; --allow-destroy accepts this")]
    );
    let allowed = plan(&project, "note", true).await;
    assert!(allowed.refusals.is_empty() && allowed.effects.contains(&loss.to_owned()), "{allowed:?}");
    assert_eq!(plan(&project, "lost+found", false).await.refusals, [""; 0]);
}

#[tokio::test]
async fn data_that_continues_elsewhere_is_not_abandoned() {
    for keys in [
        "paths = [\"/srv\"]",
        "paths = [\"/srv/old\"]\nreplicated = \"true\"\nwhen = \"host.name == 'n1'\"",
        "paths = [\"/srv/old\"]\nstandby = \"host.name == 'n2'\"",
    ] {
        assert_eq!(plan(&project_with(keys), "note", false).await.refusals, [""; 0], "{keys}");
    }
    let separate = project_with("paths = [\"/srv/old\"]\nwhen = \"host.name == 'n1'\"");
    assert_eq!(plan(&separate, "note", false).await.refusals.len(), 1);
}

#[tokio::test]
async fn a_destructive_command_requires_permission() {
    let project = project_with("paths = [\"/srv/old\"]");
    project.edit_playbook("run = \"touch /x\"", "run = \"touch /x\", destroys = \"the queue\"");
    let is_refused =
        |snapshot: &PlanSnapshot| snapshot.plan.changes().any(|a| matches!(a.change, Change::Refused(_)));
    let refused = plan(&project, "", false).await;
    let message =
        "data is lost on n1: the queue; data is lost on n2: the queue; --allow-destroy accepts this";
    assert!(is_refused(&refused) && refused.refusals == [message], "{:?}", refused.refusals);
    let allowed = plan(&project, "", true).await;
    assert!(!is_refused(&allowed) && allowed.refusals.is_empty());
}

#[test]
fn removing_the_only_copy_with_its_node_requires_permission() {
    let describe = |keys: &str, is_allowed| {
        let stores = project_with(&format!("paths = [\"/srv/old\"]\n{keys}")).workspace().stores;
        describe_abandoned_stores(&stores, "n2", is_allowed).map_err(|failure| failure.reason)
    };
    assert_eq!(describe("", false), Err(Reason::Unsafe));
    assert_eq!(describe("", true).unwrap(), "  abandoned data: files\n");
    assert_eq!(describe("replicated = \"true\"", false).unwrap(), "");
}
