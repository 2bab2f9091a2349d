//! Tests of how resources interpret a host's facts, for cases that the whole-host tests do not
//! cover.

use super::*;
use crate::facts::{Fact, Facts, PathFact, PathType, UnitFact, View};

fn unit(spec: &Value) -> Unit {
    let Kind::Unit(unit) = kind(json!({ "unit": spec })) else { panic!() };
    Unit::clone(&unit)
}

#[test]
fn content_of_a_seeded_file_is_not_compared() {
    let have = |create_only: bool| {
        let resource = kind(json!({ "file": { "path": "/a", "content": "x", "create_only": create_only } }));
        let path = PathFact {
            kind: PathType::File,
            mode: "0644".into(),
            owner: "root".into(),
            group: "root".into(),
            target: None,
        };
        let host = Facts {
            paths: std::collections::BTreeMap::from([("/a".to_owned(), Fact::Present(path))]).into(),
            hashes: [("/a".into(), Fact::Present("0a".to_owned()))].into(),
            ..Facts::default()
        };
        let ActualState::Fields(fields) = resource.manage().actual_state(&host, &View::default()) else {
            panic!()
        };
        fields.get("content").cloned()
    };
    assert_eq!((have(true), have(false)), (None, Some("0a".to_owned())));
}

#[test]
fn block_has_content_and_group_has_none() {
    let Kind::Block(mut block) = kind(json!({ "block": { "path": "/a", "content": "x" } })) else { panic!() };
    block.text = Some(Secret::new("x"));
    let resource = Kind::Block(block);
    assert_eq!(resource.path_and_content().map(|(path, text)| (path, text.expose())), Some(("/a", "x")));
    assert!(kind(json!({ "group": { "name": "a" } })).path_and_content().is_none());
}

#[test]
fn only_stopping_or_restarting_a_unit_is_disruptive() {
    let resource = unit(&json!({ "name": "a" }));
    let update = |name: &str, from: &str, to: &str| {
        Change::Update(vec![FieldChange { name: name.into(), from: from.into(), to: to.into() }])
    };
    assert!(resource.is_disrupted_by(&update("state", "active", "inactive")));
    assert!(resource.is_disrupted_by(&update(Unit::CONFIGURATION, "owes a restart", "current")));
    assert!(!resource.is_disrupted_by(&update(Unit::CONFIGURATION, "owes a reload", "current")));
    assert!(!resource.is_disrupted_by(&update("enabled", "owes a restart", "yes")));
    assert!(!resource.is_disrupted_by(&update("state", "inactive", "active")));
}

#[test]
fn unmanaged_drop_ins_are_listed_and_removed_only_if_allowed() {
    let mut resource = unit(&json!({ "name": "a", "config_files": ["/etc/a.d"] }));
    let managed = "/etc/systemd/system/a.service.d/ours.conf";
    let (unmanaged_b, unmanaged_c) =
        ("/etc/systemd/system/a.service.d/b.conf", "/etc/systemd/system/a.service.d/c.conf");
    resource.ours = vec![managed.to_owned()].into();
    let files = [
        managed,
        unmanaged_b,
        unmanaged_c,
        "/usr/lib/systemd/system/a.service.d/d.conf",
        "/etc/systemd/system/a.service",
    ];
    let fact = UnitFact { files: files.map(str::to_owned).into(), ..UnitFact::default() };
    assert_eq!(resource.unmanaged_overrides(&fact).collect::<Vec<_>>(), [unmanaged_b, unmanaged_c]);
    // An overriding file is removed only if it is in a directory that the unit reads and the user
    // allowed its removal.
    resource.adopt = vec!["/etc/a.d/x".to_owned(), "/etc/b".to_owned()];
    let effective = "A 1 (/etc/a.d/x:3)\nB 1 (/etc/b:1)\nC 1 (/etc/a.d/y:1)";
    let change = Change::Update(vec![FieldChange {
        name: EFFECTIVE_SETTINGS_FIELD.into(),
        from: effective.into(),
        to: "A 2".into(),
    }]);
    assert_eq!(resource.override_removal_commands(&change).as_deref(), Some("hac_drop /etc/a.d/x"));
}
