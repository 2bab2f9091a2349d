//! Tests of the `--adopt` and destroy permissions in saved plans, and of orphaned resources.

use std::fs;

use super::saved::{FILE_EDITED, PACKAGE_GONE, SavedPlanFixture};
use super::{TestProject, converged_sections, fake_host_with, fake_probers};
use crate::cmd::drift::guards::observe;
use crate::pipeline::{ownership, saved};
use crate::plan::PlanPermissions;
use crate::plan::ledger::Ledger;
use crate::workspace::Workspace;

/// Returns a ledger that has an orphaned data directory and does not own the existing `/etc/route`.
fn ledger_with_orphan(workspace: &Workspace) -> String {
    let sections = converged_sections(workspace, "n1");
    let (_, text) = sections.iter().find(|(name, _)| *name == "ledger").unwrap();
    let mut ledger = Ledger::parse(Some(text)).unwrap();
    ledger.resources.remove("n1/file:/etc/route");
    let owned = r#"{"kind":{"directory":{"path":"/srv/data","data":true}},"playbook":"own"}"#;
    ledger.owned.insert("n1/directory:/srv/data".to_owned(), serde_json::from_str(owned).unwrap());
    format!("{}\n{}", serde_json::to_string(&ledger).unwrap(), ledger.salt)
}

const PATHS_WITH_ORPHAN: &str = "regular file|0640|root|root|/etc/route\ndirectory|0755|root|root|/srv/data";

/// `--adopt` and `--allow-destroy` cannot be added after the plan is saved, and an edited plan file is
/// rejected.
#[tokio::test]
async fn saved_plan_keeps_its_permissions() {
    let case = SavedPlanFixture::new();
    let ledger = ledger_with_orphan(&case.original);
    let sections: &[(&str, &str)] = &[("ledger", &ledger), ("paths", PATHS_WITH_ORPHAN)];
    let other: Vec<(&str, &str)> = [sections, FILE_EDITED].concat();
    let hosts = [("n1", sections), ("n2", &[][..])];
    let destroy = |destroy| PlanPermissions { destroy, ..PlanPermissions::default() };
    case.save_allowed("", destroy(true), &hosts).await.unwrap();
    assert_eq!(case.apply(&hosts).await.unwrap(), ["n1/directory:/srv/data"]);
    case.save_allowed("", destroy(false), &hosts).await.unwrap();
    assert_eq!(case.apply(&hosts).await.unwrap(), Vec::<String>::new());
    let text = fs::read_to_string(case.path()).unwrap();
    fs::write(case.path(), text.replace("\"destroy\": false", "\"destroy\": true")).unwrap();
    assert!(saved::read_plan(&case.path()).unwrap().allowed.destroy);
    let error = case.apply(&hosts).await.unwrap_err();
    assert!(error.contains("modified or corrupted after it was saved"), "{error}");

    let hosts = [("n1", &*other), ("n2", &[][..])];
    case.save("", &hosts).await;
    let error = case.apply(&hosts).await.unwrap_err();
    assert_eq!(error, "refusing to overwrite 1 file that hacluster does not manage");
    let adopt = |path: &str| PlanPermissions { adopt: vec![path.to_owned()], ..PlanPermissions::default() };
    case.save_allowed("", adopt("/etc/route"), &hosts).await.unwrap();
    assert_eq!(case.apply(&hosts).await.unwrap(), ["n1/file:/etc/route", "n1/unit:router"]);
}

/// `--target` also matches orphaned resources, so a typo in a pattern can only be detected after the ledgers
/// are read.
#[tokio::test]
async fn orphaned_resource_can_be_targeted() {
    let case = SavedPlanFixture::new();
    let ledger = ledger_with_orphan(&case.original);
    let sections: Vec<(&str, &str)> =
        [&[("ledger", &*ledger), ("paths", PATHS_WITH_ORPHAN)], PACKAGE_GONE].concat();
    let hosts = [("n1", &*sections), ("n2", PACKAGE_GONE)];
    let allowed = || PlanPermissions { destroy: true, ..PlanPermissions::default() };
    for target in ["n1/directory:/srv/data", "directory:/srv/data", "own", "own/*", "n?/directory:*"] {
        case.save_allowed(target, allowed(), &hosts).await.unwrap();
        assert_eq!(case.apply(&hosts).await.unwrap(), ["n1/directory:/srv/data"], "{target}");
    }
    let failure = case.save_allowed("directory:/srv/dat", allowed(), &hosts).await.unwrap_err();
    let error = failure.text(crate::report::ui::OutputStyle::default());
    insta::assert_snapshot!(error, @"
    error: --target directory:/srv/dat: no resource, step or playbook matches
    hint: did you mean directory:/srv/data?
    ");
}

/// A non-empty data directory with a different owner is a conflict, because it may hold another database.
#[tokio::test]
async fn directory_with_unmanaged_data_is_a_conflict() {
    let project = TestProject::new().with_secrets();
    let step = "[[step]]\nname = \"guarded\"";
    let data = "[[step]]\nname = \"data\"\ndirectory = { path = \"/srv/data\", data = true }\n\n";
    let old = converged_sections(&project.workspace(), "n1");
    project.edit_playbook(step, &format!("{data}{step}"));
    let conflicts = async |owner: &str, names: &str, adopted: &[String]| {
        let mut workspace = project.workspace();
        ownership::mark_adopted(&mut workspace, adopted).unwrap();
        let paths = format!("regular file|0640|root|root|/etc/route\ndirectory|0755|{owner}|root|/srv/data");
        let sections = [("paths", &*paths), ("entries", &format!("NONCE item 0\n{names}\nNONCE done 0"))];
        let hosts = fake_probers(&[
            ("n1", fake_host_with(&old, &sections)),
            ("n2", fake_host_with(&converged_sections(&workspace, "n2"), &sections)),
        ]);
        let observed = observe(&workspace, &hosts, false, &()).await.unwrap();
        let plan = workspace.planner().plan(&observed).unwrap();
        let ids = plan.foreign_conflicts().map(|a| a.id.clone()).collect::<Vec<_>>();
        ids.join(" ")
    };
    assert_eq!(conflicts("mysql", "ibdata1", &[]).await, "n2/directory:/srv/data n1/directory:/srv/data");
    assert_eq!(conflicts("mysql", "ibdata1", &["/srv/data".to_owned()]).await, "");
    assert_eq!(conflicts("mysql", "lost+found", &[]).await, "");
    assert_eq!(conflicts("root", "ibdata1", &[]).await, "");
}
