//! Tests of the `--adopt` and destroy permissions in saved plans, and of orphaned resources.

use std::fs;

use super::saved::{Case, FILE_EDITED, PACKAGE_GONE};
use super::{Folder, but, converged, reached};
use crate::cmd::guards::observe;
use crate::cmd::world::World;
use crate::cmd::{ownership, saved};
use crate::ledger::Ledger;
use crate::plan::Allowed;

/// Returns a ledger that has an orphaned data directory and does not own the existing `/etc/route`.
fn theirs(world: &World) -> String {
    let sections = converged(world, "n1");
    let (_, text) = sections.iter().find(|(name, _)| *name == "ledger").unwrap();
    let mut ledger = Ledger::read(Some(text)).unwrap();
    ledger.resources.remove("n1/file:/etc/route");
    let owned = r#"{"kind":{"directory":{"path":"/srv/data","data":true}},"playbook":"own"}"#;
    ledger.owned.insert("n1/directory:/srv/data".to_owned(), serde_json::from_str(owned).unwrap());
    format!("{}\n{}", serde_json::to_string(&ledger).unwrap(), ledger.salt)
}

const THEIR_PATHS: &str = "regular file|0640|root|root|/etc/route\ndirectory|0755|root|root|/srv/data";

/// Permissions cannot be added after the plan is saved, and an edited plan file is rejected.
#[tokio::test]
async fn what_a_plan_was_allowed_is_kept_with_it() {
    let case = Case::new();
    let ledger = theirs(&case.old);
    let there: &[(&str, &str)] = &[("ledger", &ledger), ("paths", THEIR_PATHS)];
    let other: Vec<(&str, &str)> = [there, FILE_EDITED].concat();
    let hosts = [("n1", there), ("n2", &[][..])];
    let destroy = |destroy| Allowed { destroy, ..Allowed::default() };
    case.save_allowed("", destroy(true), &hosts).await.unwrap();
    assert_eq!(case.apply(&hosts).await.unwrap(), ["n1/directory:/srv/data"]);
    case.save_allowed("", destroy(false), &hosts).await.unwrap();
    assert_eq!(case.apply(&hosts).await.unwrap(), Vec::<String>::new());
    let text = fs::read_to_string(case.path()).unwrap();
    fs::write(case.path(), text.replace("\"destroy\": false", "\"destroy\": true")).unwrap();
    assert!(saved::read(&case.path()).unwrap().allowed.destroy);
    let said = case.apply(&hosts).await.unwrap_err();
    assert!(said.contains("it is not as it was saved"), "{said}");

    let hosts = [("n1", &*other), ("n2", &[][..])];
    case.save("", &hosts).await;
    let said = case.apply(&hosts).await.unwrap_err();
    assert_eq!(said, "1 of the files to write are there and are not hacluster's");
    let adopt = |path: &str| Allowed { adopt: vec![path.to_owned()], ..Allowed::default() };
    case.save_allowed("", adopt("/etc/route"), &hosts).await.unwrap();
    assert_eq!(case.apply(&hosts).await.unwrap(), ["n1/file:/etc/route", "n1/unit:router"]);
}

/// An orphan is selected with the same patterns as any resource, so a typo can only be detected
/// after the ledgers are read.
#[tokio::test]
async fn what_only_a_ledger_knows_can_be_named() {
    let case = Case::new();
    let ledger = theirs(&case.old);
    let there: Vec<(&str, &str)> = [&[("ledger", &*ledger), ("paths", THEIR_PATHS)], PACKAGE_GONE].concat();
    let hosts = [("n1", &*there), ("n2", PACKAGE_GONE)];
    let allowed = || Allowed { destroy: true, ..Allowed::default() };
    for target in ["n1/directory:/srv/data", "directory:/srv/data", "own", "own/*", "n?/directory:*"] {
        case.save_allowed(target, allowed(), &hosts).await.unwrap();
        assert_eq!(case.apply(&hosts).await.unwrap(), ["n1/directory:/srv/data"], "{target}");
    }
    let failure = case.save_allowed("directory:/srv/dat", allowed(), &hosts).await.unwrap_err();
    let said = failure.text(crate::report::ui::Paint::default());
    insta::assert_snapshot!(said, @"
    error: --target directory:/srv/dat: nothing in this cluster is called so
    hint: did you mean directory:/srv/data?
    ");
}

/// A non-empty directory with a different owner may hold another database.
#[tokio::test]
async fn a_folder_with_data_of_others_is_in_the_way() {
    let folder = Folder::new().with_secrets();
    let step = "[[step]]\nname = \"guarded\"";
    let data = "[[step]]\nname = \"data\"\ndirectory = { path = \"/srv/data\", data = true }\n\n";
    let old = converged(&folder.world(), "n1");
    folder.edit_playbook(step, &format!("{data}{step}"));
    let ways = async |owner: &str, names: &str, adopted: &[String]| {
        let mut world = folder.world();
        ownership::adopt(&mut world, adopted).unwrap();
        let paths = format!("regular file|0640|root|root|/etc/route\ndirectory|0755|{owner}|root|/srv/data");
        let there = [("paths", &*paths), ("entries", &format!("NONCE item 0\n{names}\nNONCE done 0"))];
        let hosts = reached(&[("n1", but(&old, &there)), ("n2", but(&converged(&world, "n2"), &there))]);
        let observed = observe(&world, &hosts, false, &()).await.unwrap();
        let plan = world.planner().plan(&observed).unwrap();
        let ways = plan.in_the_way().map(|a| a.id.clone()).collect::<Vec<_>>();
        ways.join(" ")
    };
    assert_eq!(ways("mysql", "ibdata1", &[]).await, "n2/directory:/srv/data n1/directory:/srv/data");
    assert_eq!(ways("mysql", "ibdata1", &["/srv/data".to_owned()]).await, "");
    assert_eq!(ways("mysql", "lost+found", &[]).await, "");
    assert_eq!(ways("root", "ibdata1", &[]).await, "");
}
