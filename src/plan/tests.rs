//! Tests of individual assessments: the cause of a change, ownership of existing files, compaction,
//! and validation of saved plans.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::*;
use crate::facts::{Fact, Facts};
use crate::plan::ledger::Ledger;
use crate::playbook::resource::ServiceAction;
use crate::playbook::resource::{FieldChange, Fields, Kind};
use crate::secrets::Secrets;
use crate::secrets::secret::Secret;

impl Plan {
    /// Returns four counts: the resources to add, to change and to remove, and the resources whose change is
    /// known only during the apply.
    pub(crate) fn counts(&self) -> [usize; 4] {
        let mut counts = [0; 4];
        for assessment in self.changes() {
            let slot = match assessment.change {
                Change::Forget(_) => continue,
                Change::Create(_) => 0,
                Change::Update(_) | Change::Unreadable(_) | Change::Refused(_) | Change::None => 1,
                Change::Remove => 2,
                Change::Late(_) => 3,
            };
            counts[slot] += 1;
        }
        counts
    }
}

fn assessment(kind: Value, change: Change) -> Assessment {
    let kind: Kind = serde_json::from_value(kind).unwrap();
    Assessment::new(0, format!("a/{}", kind.label()).into(), "a", kind, change)
}

fn update(name: &str) -> Change {
    Change::Update(vec![FieldChange { name: name.into(), from: "a".into(), to: "b".into() }])
}

fn file() -> Value {
    json!({ "file": { "path": "/a", "content": "x" } })
}

#[test]
fn cause_is_unknown_without_a_known_change() {
    for change in [Change::None, Change::Late("later".into()), Change::Unreadable("no".into())] {
        assert_eq!(change_cause(&assessment(file(), change), None), ChangeCause::Unknown);
    }
    assert_eq!(change_cause(&assessment(file(), update("content")), None), ChangeCause::Pending);
}

/// The host already has a ledger, but the ledger has no entry for this resource.
#[test]
fn new_resource_is_reported_as_not_applied_yet() {
    let changed = |_: &Ledger| vec!["a changed".to_owned()];
    let (file, mut ledger) = (assessment(file(), update("content")), Ledger::new("cold", "salt".into()));
    assert_eq!(change_reason(&file, Some(&ledger), &changed), FIRST_APPLY_REASON);
    let last = Fields::from([("content".to_owned(), "c".to_owned())]);
    ledger.resources.insert(file.id.to_string(), last);
    assert_eq!(
        change_reason(&file, Some(&ledger), &changed),
        "because a changed; also changed outside hacluster"
    );
}

#[test]
fn pending_restart_is_not_drift() {
    let verdict_for = |name: &str, from: &str| {
        let field = FieldChange { name: name.into(), from: from.into(), to: "current".into() };
        drift_verdict(&assessment(json!({ "unit": { "name": "a" } }), Change::Update(vec![field])), None)
    };
    assert_eq!(
        verdict_for(crate::playbook::resource::Unit::CONFIGURATION, "owes a restart"),
        DriftVerdict::InSync
    );
    assert_eq!(verdict_for(crate::playbook::resource::Unit::CONFIGURATION, "gone"), DriftVerdict::Pending);
    assert_eq!(verdict_for("state", "owes a restart"), DriftVerdict::Pending);
}

#[test]
fn package_change_on_the_same_host_adds_a_pending_restart() {
    let needs_restart = |host: &str, name: &str, change: Change| {
        let package = assessment(json!({ "package": { "name": name } }), change);
        let plan = Plan { assessments: vec![Assessment { host: host.into(), ..package }], ..Plan::default() };
        let mut server = assessment(json!({ "unit": { "name": "a", "packages": ["b"] } }), Change::None);
        package_updates::add_restart_for_update(&mut server, plan.changes());
        server.has_pending_restart()
    };
    assert!(needs_restart("a", "b", update("version")));
    assert!(!needs_restart("b", "b", update("version")));
    assert!(!needs_restart("a", "c", update("version")));
    assert!(!needs_restart("a", "b", Change::Remove));
}

#[test]
fn package_update_is_reported_only_if_a_version_was_installed() {
    let effect = |name: &str, from: &str| {
        let field = FieldChange { name: name.into(), from: from.into(), to: "2".into() };
        let package = assessment(json!({ "package": { "name": "b" } }), Change::Update(vec![field]));
        let plan = Plan { assessments: vec![package], ..Plan::default() };
        package_updates::describe_package_updates(&plan).unwrap_or_default()
    };
    assert!(effect("version", "1").ends_with("no automatic restart: b 1 -> 2 on 1 node"));
    assert_eq!((effect("version", "").as_str(), effect("installed", "1").as_str()), ("", ""));
}

#[test]
fn restart_is_attributed_to_a_package_only_if_it_was_updated() {
    let check = |from: &str, expected_suffix: &str, is_unconditional: bool| {
        let name = crate::playbook::resource::Unit::CONFIGURATION.into();
        let field = FieldChange { name, from: from.into(), to: "current".into() };
        let server = assessment(json!({ "unit": { "name": "a" } }), Change::Update(vec![field]));
        assert_eq!(package_updates::restart_cause_suffix(std::iter::once(&server)), expected_suffix);
        assert_eq!(package_updates::has_unconditional_restart(&server), is_unconditional, "{from}");
    };
    check("owes a restart: b was updated to 2 after it started", " for an update of b", true);
    check("owes a restart: it was started with work_mem=1024", "", true);
    check("owes a restart: it was started with application_name=b was updated to 2", "", true);
    check("owes a restart", "", false);
}

#[test]
fn changing_the_owner_of_a_foreign_data_directory_is_a_conflict() {
    let status = |data: bool, change: Change, names: &str| {
        let dir = assessment(json!({ "directory": { "path": "/a", "data": data } }), change);
        let entries = [("/a".to_owned(), Fact::Present(names.to_owned()))].into();
        foreign::foreign_status(&dir, || None, &Facts { entries, ..Facts::default() })
    };
    assert_eq!(status(true, update("owner"), "base\n"), ForeignStatus::Conflict);
    assert_eq!(status(true, update("owner"), "lost+found\n"), ForeignStatus::NotForeign);
    assert_eq!(status(true, update("mode"), "base\n"), ForeignStatus::NotForeign);
    assert_eq!(status(false, update("owner"), "base\n"), ForeignStatus::NotForeign);
}

#[test]
fn unmodified_package_file_is_not_foreign() {
    let status = |is_from_package: bool| {
        let defaults = [("/a".to_owned(), Fact::Present(is_from_package))].into();
        foreign::foreign_status(
            &assessment(file(), update("content")),
            || None,
            &Facts { package_defaults: defaults, ..Facts::default() },
        )
    };
    assert_eq!((status(true), status(false)), (ForeignStatus::NotForeign, ForeignStatus::Conflict));
}

#[test]
fn unchanged_file_keeps_only_its_content_hash() {
    let kept = |change: Change, lacks_secrets: bool| {
        let have = Some([("content".to_owned(), "0a".repeat(32))].into());
        let mut assessed = Assessment { have, lacks_secrets, ..assessment(file(), change) };
        let unresolved = assessed.kind.clone();
        let Kind::File(file) = &mut assessed.kind else { panic!() };
        file.text = Some(Secret::new("x"));
        assessed.compact(&unresolved);
        (assessed.kind.path_and_content().is_some(), assessed.desired_fields().remove("content").unwrap())
    };
    let (text, hash) = kept(Change::None, false);
    assert_eq!((text, hash), (false, "0a".repeat(32)));
    assert!(kept(update("content"), false).0 && kept(Change::None, true).0);
}

/// Returns a change that is known only during the apply, an update, and a saved plan that contains both.
fn saved(secrets: &Secrets) -> (Assessment, Assessment, SavedPlan) {
    let later = assessment(json!({ "group": { "name": "a" } }), Change::Late("later".into()));
    let now = assessment(json!({ "unit": { "name": "a" } }), update("enabled"));
    let basis = PlanInputs { cluster: "cold", secrets, parts: &BTreeMap::new() };
    let saved = SavedPlan::new(
        [&later, &now].into_iter(),
        PlanPermissions::default(),
        basis,
        "salt".into(),
        String::new(),
    );
    (later, now, saved)
}

#[test]
fn saved_plan_lists_resources_that_changed_since_saving() {
    let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
    let (later, now, saved) = saved(&secrets);
    let stale_ids = |assessments: Vec<Assessment>, unreachable: &[&str]| {
        let deferred = unreachable.iter().map(|id| ((*id).to_owned(), "away".to_owned())).collect();
        saved.stale_changes(&Plan { assessments, deferred, ..Plan::default() }, &secrets)
    };
    let with_change = |base: &Assessment, change: Change| Assessment { change, ..base.clone() };
    assert_eq!(stale_ids(vec![later.clone(), now.clone()], &[]), [""; 0]);
    assert_eq!(
        stale_ids(vec![with_change(&later, update("members")), with_change(&now, Change::None)], &[]),
        [""; 0]
    );
    assert_eq!(stale_ids(vec![later.clone(), with_change(&now, update("masked"))], &[]), ["a/unit:a"]);
    // A pending restart is caused by steps of the same plan, so it does not make the plan stale.
    let mut restarting = now.clone();
    restarting.add_pending_action(ServiceAction::Restart, "/a");
    assert_eq!(stale_ids(vec![later, restarting], &[]), [""; 0]);
    assert_eq!(stale_ids(vec![now.clone()], &["a/group:a"]), [""; 0]);
    assert_eq!(stale_ids(vec![now], &[]), ["a/group:a"]);
}

#[test]
fn saved_plan_lists_its_actions_and_rejects_other_secrets() {
    let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
    let (.., saved) = saved(&secrets);
    let actions: Vec<&str> = saved.changes.iter().map(|change| &*change.action).collect();
    assert_eq!(actions, ["later", "update"]);
    let parts = BTreeMap::new();
    let check = |secrets: &Secrets| saved.check(PlanInputs { cluster: "cold", secrets, parts: &parts });
    assert_eq!(check(&secrets), Ok(()));
    assert_eq!(check(&Secrets::generate("cold", 1_790_000_000).unwrap()), Err(SavedPlanError::Secrets));
    assert_eq!(check(&secrets.rotated(&["patroni.rest"])), Err(SavedPlanError::Secrets));
}
