//! Tests of how resources interpret a host's facts, for cases that the whole-host tests do not
//! cover.

use super::*;
use crate::facts::{Fact, Facts, PathFact, PathType, UnitFact, View};

fn unit(of: &Value) -> Unit {
    let Kind::Unit(unit) = kind(json!({ "unit": of })) else { panic!() };
    Unit::clone(&unit)
}

#[test]
fn of_a_seeded_file_the_content_is_its_services() {
    let have = |seeded: bool| {
        let of = kind(json!({ "file": { "path": "/a", "content": "x", "seeded": seeded } }));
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
        let Have::Fields(fields) = of.manage().have(&host, &View::default()) else { panic!() };
        fields.get("content").cloned()
    };
    assert_eq!((have(true), have(false)), (None, Some("0a".to_owned())));
}

#[test]
fn a_text_goes_to_a_file_or_a_block_of_one() {
    let Kind::Block(mut block) = kind(json!({ "block": { "path": "/a", "content": "x" } })) else { panic!() };
    block.text = Some(Secret::new("x"));
    let of = Kind::Block(block);
    assert_eq!(of.text().map(|(path, text)| (path, text.expose())), Some(("/a", "x")));
    assert!(kind(json!({ "group": { "name": "a" } })).text().is_none());
}

#[test]
fn a_unit_disturbs_where_it_stops_or_restarts() {
    let of = unit(&json!({ "name": "a" }));
    let row = |name: &str, from: &str, to: &str| {
        Change::Update(vec![Field { name: name.into(), from: from.into(), to: to.into() }])
    };
    assert!(of.disturbs(&row("state", "active", "inactive")));
    assert!(of.disturbs(&row(Unit::CONFIGURATION, "owes a restart", "current")));
    assert!(!of.disturbs(&row(Unit::CONFIGURATION, "owes a reload", "current")));
    assert!(!of.disturbs(&row("enabled", "owes a restart", "yes")));
    assert!(!of.disturbs(&row("state", "inactive", "active")));
}

#[test]
fn drop_ins_of_others_are_named_and_go_where_they_may() {
    let mut of = unit(&json!({ "name": "a", "reads": ["/etc/a.d"] }));
    let ours = "/etc/systemd/system/a.service.d/ours.conf";
    let (theirs, more) = ("/etc/systemd/system/a.service.d/b.conf", "/etc/systemd/system/a.service.d/c.conf");
    of.ours = vec![ours.to_owned()].into();
    let files =
        [ours, theirs, more, "/usr/lib/systemd/system/a.service.d/d.conf", "/etc/systemd/system/a.service"];
    let fact = UnitFact { files: files.map(str::to_owned).into(), ..UnitFact::default() };
    assert_eq!(of.others(&fact).collect::<Vec<_>>(), [theirs, more]);
    // An overriding file is removed only if it is in a directory that the unit reads and the user
    // allowed its removal.
    of.adopt = vec!["/etc/a.d/x".to_owned(), "/etc/b".to_owned()];
    let says = "A 1 (/etc/a.d/x:3)\nB 1 (/etc/b:1)\nC 1 (/etc/a.d/y:1)";
    let change = Change::Update(vec![Field { name: IN_FORCE.into(), from: says.into(), to: "A 2".into() }]);
    assert_eq!(of.drop_others(&change).as_deref(), Some("hac_drop /etc/a.d/x"));
}
