//! Tests of individual assessments: the cause of a change, ownership of existing files, compaction,
//! and validation of saved plans.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::*;
use crate::facts::{Fact, Facts};
use crate::ledger::Ledger;
use crate::resource::{Field, Fields, Kind};
use crate::secret::Secret;
use crate::secrets::Secrets;

fn judged(kind: Value, change: Change) -> Assessment {
    let kind: Kind = serde_json::from_value(kind).unwrap();
    Assessment::new(0, format!("a/{}", kind.label()).into(), "a", kind, change)
}

fn update(name: &str) -> Change {
    Change::Update(vec![Field { name: name.into(), from: "a".into(), to: "b".into() }])
}

fn file() -> Value {
    json!({ "file": { "path": "/a", "content": "x" } })
}

#[test]
fn nobody_can_say_why_what_is_not_known_yet_differs() {
    for change in [Change::None, Change::Late("later".into()), Change::Unreadable("no".into())] {
        assert_eq!(cause(&judged(file(), change), None), Cause::Unknown);
    }
    assert_eq!(cause(&judged(file(), update("content")), None), Cause::Pending);
}

/// The host already has a ledger, but the ledger has no entry for this resource.
#[test]
fn the_first_time_of_a_resource_is_told_as_such() {
    let changed = |_: &Ledger| vec!["a changed".to_owned()];
    let (file, mut ledger) = (judged(file(), update("content")), Ledger::new("cold", "salt".into()));
    assert_eq!(reason(&file, Some(&ledger), &changed), FIRST);
    let last = Fields::from([("content".to_owned(), "c".to_owned())]);
    ledger.resources.insert(file.id.to_string(), last);
    assert_eq!(reason(&file, Some(&ledger), &changed), "because a changed; also changed outside hacluster");
}

#[test]
fn what_a_unit_owes_is_no_drift() {
    let says = |name: &str, from: &str| {
        let field = Field { name: name.into(), from: from.into(), to: "current".into() };
        verdict(&judged(json!({ "unit": { "name": "a" } }), Change::Update(vec![field])), None)
    };
    assert_eq!(says(crate::resource::Unit::CONFIGURATION, "owes a restart"), Verdict::Same);
    assert_eq!(says(crate::resource::Unit::CONFIGURATION, "gone"), Verdict::Pending);
    assert_eq!(says("state", "owes a restart"), Verdict::Pending);
}

#[test]
fn a_server_owes_a_restart_where_its_package_changes_on_its_host() {
    let owes = |host: &str, name: &str, change: Change| {
        let package = judged(json!({ "package": { "name": name } }), change);
        let plan = Plan { assessments: vec![Assessment { host: host.into(), ..package }], ..Plan::default() };
        let mut server = judged(json!({ "unit": { "name": "a", "packages": ["b"] } }), Change::None);
        updates::owe(&mut server, plan.changes());
        server.restarts()
    };
    assert!(owes("a", "b", update("version")));
    assert!(!owes("b", "b", update("version")));
    assert!(!owes("a", "c", update("version")));
    assert!(!owes("a", "b", Change::Remove));
}

#[test]
fn a_package_is_updated_where_a_version_was_there() {
    let said = |name: &str, from: &str| {
        let field = Field { name: name.into(), from: from.into(), to: "2".into() };
        let package = judged(json!({ "package": { "name": "b" } }), Change::Update(vec![field]));
        let plan = Plan { assessments: vec![package], ..Plan::default() };
        updates::sentences(&plan, &[], &crate::facts::View::default()).join("")
    };
    assert!(said("version", "1").ends_with("no automatic restart: b 1 -> 2 on 1 node"));
    assert_eq!((said("version", "").as_str(), said("installed", "1").as_str()), ("", ""));
}

#[test]
fn a_folder_with_data_of_others_lies_in_the_way() {
    let whose = |data: bool, change: Change, names: &str| {
        let folder = judged(json!({ "directory": { "path": "/a", "data": data } }), change);
        let entries = [("/a".to_owned(), Fact::Present(names.to_owned()))].into();
        foreign::foreign(&folder, || None, &Facts { entries, ..Facts::default() })
    };
    assert_eq!(whose(true, update("owner"), "base\n"), Foreign::InTheWay);
    assert_eq!(whose(true, update("owner"), "lost+found\n"), Foreign::No);
    assert_eq!(whose(true, update("mode"), "base\n"), Foreign::No);
    assert_eq!(whose(false, update("owner"), "base\n"), Foreign::No);
}

#[test]
fn a_file_of_a_package_is_nobodys() {
    let whose = |shipped: bool| {
        let shipped = [("/a".to_owned(), Fact::Present(shipped))].into();
        foreign::foreign(&judged(file(), update("content")), || None, &Facts { shipped, ..Facts::default() })
    };
    assert_eq!((whose(true), whose(false)), (Foreign::No, Foreign::InTheWay));
}

#[test]
fn of_a_file_that_stays_only_the_hash_is_kept() {
    let kept = |change: Change, lacks_secrets: bool| {
        let have = Some([("content".to_owned(), "0a".repeat(32))].into());
        let mut of = Assessment { have, lacks_secrets, ..judged(file(), change) };
        let unfilled = of.kind.clone();
        let Kind::File(file) = &mut of.kind else { panic!() };
        file.text = Some(Secret::new("x"));
        of.settle(&unfilled);
        (of.kind.text().is_some(), of.want().remove("content").unwrap())
    };
    let (text, hash) = kept(Change::None, false);
    assert_eq!((text, hash), (false, "0a".repeat(32)));
    assert!(kept(update("content"), false).0 && kept(Change::None, true).0);
}

/// Returns a late change, an update, and a saved plan that contains both.
fn saved(secrets: &Secrets) -> (Assessment, Assessment, Saved) {
    let later = judged(json!({ "group": { "name": "a" } }), Change::Late("later".into()));
    let now = judged(json!({ "unit": { "name": "a" } }), update("enabled"));
    let basis = Basis { cluster: "cold", secrets, parts: &BTreeMap::new() };
    let saved =
        Saved::new([&later, &now].into_iter(), Allowed::default(), basis, "salt".into(), String::new());
    (later, now, saved)
}

#[test]
fn a_saved_plan_names_what_moved_since() {
    let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
    let (later, now, saved) = saved(&secrets);
    let moved = |assessments: Vec<Assessment>, away: &[&str]| {
        let deferred = away.iter().map(|id| ((*id).to_owned(), "away".to_owned())).collect();
        saved.moved(&Plan { assessments, deferred, ..Plan::default() }, &secrets)
    };
    let with = |of: &Assessment, change: Change| Assessment { change, ..of.clone() };
    assert_eq!(moved(vec![later.clone(), now.clone()], &[]), [""; 0]);
    assert_eq!(moved(vec![with(&later, update("members")), with(&now, Change::None)], &[]), [""; 0]);
    assert_eq!(moved(vec![later.clone(), with(&now, update("masked"))], &[]), ["a/unit:a"]);
    // A pending restart is caused by steps of the same plan, so it does not make the plan stale.
    let mut owes = now.clone();
    owes.owe("restart", "/a");
    assert_eq!(moved(vec![later, owes], &[]), [""; 0]);
    assert_eq!(moved(vec![now.clone()], &["a/group:a"]), [""; 0]);
    assert_eq!(moved(vec![now], &[]), ["a/group:a"]);
}

#[test]
fn a_saved_plan_says_what_it_does_and_is_bound_to_its_secrets() {
    let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
    let (.., saved) = saved(&secrets);
    let actions: Vec<&str> = saved.changes.iter().map(|change| &*change.action).collect();
    assert_eq!(actions, ["later", "update"]);
    let parts = BTreeMap::new();
    let check = |secrets: &Secrets| saved.check(Basis { cluster: "cold", secrets, parts: &parts });
    assert_eq!(check(&secrets), Ok(()));
    assert_eq!(check(&Secrets::generate("cold", 1_790_000_000).unwrap()), Err(Stale::Secrets));
    assert_eq!(check(&secrets.rotated(&["patroni.rest"])), Err(Stale::Secrets));
}
