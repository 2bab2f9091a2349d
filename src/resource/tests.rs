//! Tests of the static properties of resource kinds: labels, defaults, paths, prerequisites and
//! removal records.

mod ends;
mod on_hosts;

use super::*;

fn kind(kind: Value) -> Kind {
    serde_json::from_value(kind).unwrap()
}

#[test]
fn a_kind_has_nothing_special_where_it_says_nothing() {
    let of = kind(json!({ "user": { "name": "app" } }));
    let user = of.manage();
    assert_eq!((of.label().as_str(), user.guard(), user.takes_along()), ("user:app", None, None));
    assert!(user.packages().is_empty() && user.templates().is_empty() && user.parts("").is_empty());
    assert!(
        user.packed(&Change::Remove).is_empty() && !user.disturbs(&Change::Remove) && !user.says_goodbye()
    );
    assert_eq!(kind(json!({ "group": { "name": "app" } })).label(), "group:app");
    let copies = kind(json!({ "cluster_files": { "path": "/a", "recipients": "" } }));
    assert_eq!((copies.label().as_str(), copies.manage().paths()), ("cluster_files:/a", vec!["/a"]));
}

#[test]
fn of_many_names_four_are_told() {
    assert_eq!(retire::some(&["a", "b", "c", "d"]), "a, b, c, d");
    assert_eq!(retire::some(&["a", "b", "c", "d", "e", "f"]), "a, b, c, d and 2 more");
}

#[test]
fn what_a_playbook_leaves_out_has_a_usual_value() {
    let given = json!({ "cert": "/a/b", "key": "/a/c", "names": [], "usages": [] });
    let told = |of: Value, word: &str| serde_json::to_value(kind(of)).unwrap()[word].clone();
    let certificate = told(json!({ "certificate": given }), "certificate");
    assert_eq!((&certificate["days"], &certificate["renew"]), (&json!(825), &json!(30)));
    assert_eq!(certificate["mode"], "0640");
    let directory = told(json!({ "directory": { "path": "/a/b" } }), "directory");
    assert_eq!((&directory["mode"], &directory["owner"]), (&json!("0755"), &json!("root")));
    let download = told(json!({ "download": { "path": "/a/b", "files": [] } }), "download");
    assert_eq!(download["mode"], "0755");
    let unit = told(json!({ "unit": { "name": "a" } }), "unit");
    assert_eq!(unit["patience"], 10);
    let wait = told(json!({ "wait": { "run": "true" } }), "wait");
    assert_eq!((&wait["times"], &wait["seconds"]), (&json!(2), &json!(60)));
}

#[test]
fn what_lies_in_a_folder_comes_after_it() {
    let certificate = json!({ "cert": "/a/b", "key": "/a/b", "names": [], "usages": [] });
    let all = [
        json!({ "block": { "path": "/a/b", "content": "" } }),
        json!({ "certificate": certificate }),
        json!({ "cluster_files": { "path": "/a/b", "recipients": "" } }),
        json!({ "directory": { "path": "/a/b" } }),
        json!({ "download": { "path": "/a/b", "files": [] } }),
        json!({ "file": { "path": "/a/b", "content": "" } }),
        json!({ "link": { "path": "/a/b", "target": "/c" } }),
    ];
    for of in all {
        let kind = kind(of.clone());
        assert!(kind.manage().paths().contains(&"/a/b"), "{of}");
        let after = kind.manage().after();
        assert!(after.iter().any(|(label, _)| label == "directory:/a"), "{of}: {after:?}");
    }
}

#[test]
fn a_user_comes_after_its_groups_and_a_group_after_nothing() {
    let after = |of: Value| kind(of).manage().after();
    let user = after(json!({ "user": { "name": "app", "groups": ["a"] } }));
    assert_eq!(user, [("group:a".to_owned(), "its group comes first")]);
    assert!(after(json!({ "group": { "name": "app" } })).is_empty());
}

#[test]
fn a_command_is_known_by_what_it_creates() {
    let command = kind(json!({ "command": { "name": "a", "run": "true", "creates": "/a" } }));
    assert_eq!(command.manage().paths(), ["/a"]);
}

#[test]
fn what_lies_nowhere_has_no_path() {
    let all = [
        json!({ "group": { "name": "app" } }),
        json!({ "package": { "name": "app" } }),
        json!({ "sysctl": { "key": "vm.swappiness", "value": "1" } }),
        json!({ "unit": { "name": "app" } }),
        json!({ "wait": { "run": "true" } }),
    ];
    for of in all {
        assert_eq!(kind(of.clone()).manage().paths(), [""; 0], "{of}");
    }
    let user = kind(json!({ "user": { "name": "app" } }));
    assert_eq!(user.manage().paths(), ["/nonexistent", "/usr/sbin/nologin"]);
    let checks = kind(json!({ "assert": { "check": "true", "says": "no" } }));
    assert_eq!(checks.manage().want(), Some(change::fields([("holds", "yes")])));
}

#[test]
fn a_path_is_written_in_one_way() {
    assert_eq!(
        paths::parents("/a/b/c").into_iter().map(|(of, _)| of).collect::<Vec<_>>(),
        ["directory:/a", "directory:/a/b"]
    );
    let right = [("/a", false), ("/a/.b", false), ("/a//b", true), ("/a/", true)];
    assert_eq!(right.map(|(path, joined)| paths::fault(path, joined)), [None; 4]);
    let wrong = [
        ("a", "the path must be absolute"),
        ("/a\n", "the path must not contain control characters"),
        ("/a/../b", "the path must not contain a `..` component"),
        ("/a/./b", "the path must not contain a `.` component"),
        ("/a//b", "the path must not contain `//` or end with `/`"),
        ("/a/", "the path must not contain `//` or end with `/`"),
        ("/", "the path must not be the root directory"),
    ];
    for (path, says) in wrong {
        assert_eq!(paths::fault(path, false), Some(says), "{path}");
    }
    assert_eq!(paths::fault("//", true), Some("the path must not be the root directory"));
}

#[test]
fn a_download_names_a_file_that_can_be_fetched() {
    let fault = |sha256: &str, url: &str, version: &str| {
        let file = json!({ "url": url, "sha256": sha256, "version": "1", "size": 1 });
        let of = json!({ "download": { "path": "/a", "version": version, "files": [file] } });
        let Kind::Download(download) = kind(of) else { panic!() };
        download.fault().unwrap_or_default()
    };
    let (good, short) = ("0a".repeat(32), "0a".repeat(31));
    assert_eq!(fault(&good, "https://a/b", "1"), "");
    assert_eq!(
        fault(&short, "https://a/b", "1"),
        format!("{short:?} is not a valid SHA-256 checksum for https://a/b")
    );
    assert!(fault(&"0A".repeat(32), "https://a/b", "1").contains("is not a valid SHA-256"));
    assert_eq!(fault(&good, "file:///b", "1"), "\"file:///b\" is not an http:// or https:// URL");
    assert_eq!(fault(&good, "https://a/b", "2"), "no file is pinned for version \"2\"");
}

#[test]
fn a_change_is_work_unless_a_host_stays_as_it_is() {
    let all = [Change::None, Change::Forget("a".into()), Change::Remove, Change::Late("a".into())];
    assert_eq!(all.map(|change| change.is_work()), [false, false, true, true]);
}

/// The Patroni configuration is the only one that reaches all members at once.
#[test]
fn a_configuration_of_all_is_tried_and_may_go_back() {
    let words = ["template", "url", "ca", "identity", "data", "bin"];
    let words =
        words.map(|word| (word.to_owned(), json!("/a"))).into_iter().collect::<serde_json::Map<_, _>>();
    let config = kind(json!({ "patroni_config": words }));
    let field = Field::new("postgresql.parameters.work_mem", "4MB");
    let change = Change::Update(vec![field]);
    assert!(config.trial(&change).is_some());
    assert!(config.trial(&Change::Update(vec![Field::new("ttl", "30")])).is_none());
    let mut view = crate::facts::View::default();
    assert!(config.unproved(&view).is_none());
    let before = json!({ "postgresql": { "parameters": { "work_mem": "8MB" } } }).to_string();
    view.services.patroni.config = Some(json!({ "hacluster": { "before": before } }));
    assert_eq!(config.unproved(&view).unwrap().what, "work_mem = 8MB");
    assert!(kind(json!({ "group": { "name": "a" } })).unproved(&view).is_none());
}

#[test]
fn a_check_says_whether_it_may_be_confined() {
    let free = kind(json!({ "assert": { "check": "true", "says": "no", "confined": false } }));
    assert_eq!(free.manage().guard(), Some(("true", Some(false))));
    let waits = kind(json!({ "wait": { "run": "true" } }));
    assert_eq!(waits.manage().guard(), Some(("true", None)));
}

#[test]
fn systemd_reads_a_units_own_files_and_those_of_its_template() {
    let Kind::Unit(unit) = kind(json!({ "unit": { "name": "a@b" } })) else { panic!() };
    let names = ["a@b.service", "a@b.service.d/x.conf", "a@.service.d/x.conf", "service.d/x.conf"];
    assert!(names.iter().all(|name| unit.may_be_set_by(&format!("/etc/systemd/system/{name}"))));
    for path in ["/etc/systemd/system/b.service", "/etc/other/a@b.service", "/etc/systemd/system/x.conf"] {
        assert!(!unit.may_be_set_by(path), "{path}");
    }
}

/// The record contains no file content, and there is no record for a resource that cannot be
/// removed.
#[test]
fn a_ledger_holds_what_undoes_a_thing() {
    let undo = |of: Value| kind(of).undo();
    let file = json!({ "file": { "path": "/a", "content": "x", "owner": "app" } });
    assert_eq!(undo(file), Some(json!({ "file": { "path": "/a", "owner": "app", "group": "root" } })));
    let block = json!({ "block": { "path": "/a", "content": "x" } });
    assert_eq!(undo(block), Some(json!({ "block": { "path": "/a" } })));
    let manifest = json!({ "manifest": { "name": "a", "content": "x" } });
    assert_eq!(undo(manifest), Some(json!({ "manifest": { "name": "a" } })));
    assert_eq!(undo(json!({ "command": { "name": "a", "run": "true", "creates": "/a" } })), None);
    let link = json!({ "link": { "path": "/a", "target": "/b", "replaces": false } });
    assert_eq!(undo(link.clone()), Some(link));
}
