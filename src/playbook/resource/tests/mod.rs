//! Tests of the static properties of resource kinds: labels, defaults, paths, prerequisites and
//! removal records.

mod orphans;
mod host_facts;

use super::*;

fn kind(kind: Value) -> Kind {
    serde_json::from_value(kind).unwrap()
}

#[test]
fn optional_trait_methods_default_to_empty() {
    let resource = kind(json!({ "user": { "name": "app" } }));
    let user = resource.manage();
    assert_eq!((resource.label().as_str(), user.guard(), user.cascades_to()), ("user:app", None, None));
    assert!(
        user.packages().is_empty() && user.templates().is_empty() && user.parse_diff_parts("").is_empty()
    );
    assert!(
        user.required_bundle_files(&Change::Remove).is_empty()
            && !user.is_disrupted_by(&Change::Remove)
            && !user.deregisters()
    );
    assert_eq!(kind(json!({ "group": { "name": "app" } })).label(), "group:app");
    let copies = kind(json!({ "cluster_files": { "path": "/a", "recipients": "" } }));
    assert_eq!((copies.label().as_str(), copies.manage().paths()), ("cluster_files:/a", vec!["/a"]));
}

#[test]
fn at_most_four_names_are_listed() {
    assert_eq!(removable::summarize_names(&["a", "b", "c", "d"]), "a, b, c, d");
    assert_eq!(removable::summarize_names(&["a", "b", "c", "d", "e", "f"]), "a, b, c, d and 2 more");
}

#[test]
fn omitted_keys_have_defaults() {
    let given = json!({ "cert": "/a/b", "key": "/a/c", "names": [], "usages": [] });
    let round_trip =
        |spec: Value, kind_name: &str| serde_json::to_value(kind(spec)).unwrap()[kind_name].clone();
    let certificate = round_trip(json!({ "certificate": given }), "certificate");
    assert_eq!((&certificate["days"], &certificate["renew_before_days"]), (&json!(825), &json!(30)));
    assert_eq!(certificate["mode"], "0640");
    let directory = round_trip(json!({ "directory": { "path": "/a/b" } }), "directory");
    assert_eq!((&directory["mode"], &directory["owner"]), (&json!("0755"), &json!("root")));
    let download = round_trip(json!({ "download": { "path": "/a/b", "files": [] } }), "download");
    assert_eq!(download["mode"], "0755");
    let unit = round_trip(json!({ "unit": { "name": "a" } }), "unit");
    assert_eq!(unit["health_timeout"], 10);
    let wait = round_trip(json!({ "wait": { "run": "true" } }), "wait");
    assert_eq!((&wait["success_threshold"], &wait["timeout"]), (&json!(2), &json!(60)));
}

#[test]
fn path_resources_depend_on_their_parent_directory() {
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
    for spec in all {
        let kind = kind(spec.clone());
        assert!(kind.manage().paths().contains(&"/a/b"), "{spec}");
        let after = kind.manage().implicit_prerequisites();
        assert!(after.iter().any(|(label, _)| label == "directory:/a"), "{spec}: {after:?}");
    }
}

#[test]
fn user_depends_on_its_groups_and_group_has_no_prerequisites() {
    let after = |spec: Value| kind(spec).manage().implicit_prerequisites();
    let user = after(json!({ "user": { "name": "app", "groups": ["a"] } }));
    assert_eq!(user, [("group:a".to_owned(), "the group must exist first")]);
    assert_eq!(after(json!({ "group": { "name": "app" } })), []);
}

#[test]
fn command_reports_the_path_that_it_creates() {
    let command = kind(json!({ "command": { "name": "a", "run": "true", "creates": "/a" } }));
    assert_eq!(command.manage().paths(), ["/a"]);
}

#[test]
fn resources_without_files_have_no_paths() {
    let all = [
        json!({ "group": { "name": "app" } }),
        json!({ "package": { "name": "app" } }),
        json!({ "sysctl": { "key": "vm.swappiness", "value": "1" } }),
        json!({ "unit": { "name": "app" } }),
        json!({ "wait": { "run": "true" } }),
    ];
    for spec in all {
        assert_eq!(kind(spec.clone()).manage().paths(), [""; 0], "{spec}");
    }
    let user = kind(json!({ "user": { "name": "app" } }));
    assert_eq!(user.manage().paths(), ["/nonexistent", "/usr/sbin/nologin"]);
    let checks = kind(json!({ "assert": { "check": "true", "message": "no" } }));
    assert_eq!(checks.manage().desired_state(), Some(change::fields([("holds", "yes")])));
}

#[test]
fn only_canonical_absolute_paths_are_valid() {
    assert_eq!(
        paths::parent_prerequisites("/a/b/c").into_iter().map(|(label, _)| label).collect::<Vec<_>>(),
        ["directory:/a", "directory:/a/b"]
    );
    let valid = [("/a", false), ("/a/.b", false), ("/a//b", true), ("/a/", true)];
    assert_eq!(valid.map(|(path, joined)| paths::path_error(path, joined)), [None; 4]);
    let invalid = [
        ("a", "the path must be absolute"),
        ("/a\n", "the path must not contain control characters"),
        ("/a/../b", "the path must not contain a `..` component"),
        ("/a/./b", "the path must not contain a `.` component"),
        ("/a//b", "the path must not contain `//` or end with `/`"),
        ("/a/", "the path must not contain `//` or end with `/`"),
        ("/", "the path must not be the root directory"),
    ];
    for (path, message) in invalid {
        assert_eq!(paths::path_error(path, false), Some(message), "{path}");
    }
    assert_eq!(paths::path_error("//", true), Some("the path must not be the root directory"));
}

#[test]
fn download_validates_checksum_url_and_version() {
    let error_for = |sha256: &str, url: &str, version: &str| {
        let file = json!({ "url": url, "sha256": sha256, "version": "1", "size": 1 });
        let spec = json!({ "download": { "path": "/a", "version": version, "files": [file] } });
        let Kind::Download(download) = kind(spec) else { panic!() };
        download.validation_error().unwrap_or_default()
    };
    let (good, short) = ("0a".repeat(32), "0a".repeat(31));
    assert_eq!(error_for(&good, "https://a/b", "1"), "");
    assert_eq!(
        error_for(&short, "https://a/b", "1"),
        format!("{short:?} is not a valid SHA-256 checksum for https://a/b")
    );
    assert!(error_for(&"0A".repeat(32), "https://a/b", "1").contains("is not a valid SHA-256"));
    assert_eq!(error_for(&good, "file:///b", "1"), "\"file:///b\" is not an http:// or https:// URL");
    assert_eq!(error_for(&good, "https://a/b", "2"), "no file is pinned for version \"2\"");
}

#[test]
fn change_needs_work_unless_the_host_stays_unchanged() {
    let all = [Change::None, Change::Forget("a".into()), Change::Remove, Change::Late("a".into())];
    assert_eq!(all.map(|change| change.needs_work()), [false, false, true, true]);
}

/// The Patroni configuration is the only resource that reaches all members at once.
#[test]
fn cluster_wide_configuration_supports_dry_run_and_rollback() {
    let keys = ["template", "url", "ca", "identity", "data", "bin"];
    let keys = keys.map(|key| (key.to_owned(), json!("/a"))).into_iter().collect::<serde_json::Map<_, _>>();
    let config = kind(json!({ "patroni_config": keys }));
    let field = FieldChange::new("postgresql.parameters.work_mem", "4MB");
    let change = Change::Update(vec![field]);
    assert!(config.manage().change_dry_run(&change).is_some());
    assert!(config.manage().change_dry_run(&Change::Update(vec![FieldChange::new("ttl", "30")])).is_none());
    let mut view = crate::facts::View::default();
    assert!(config.manage().unverified_change(&view).is_none());
    let before = json!({ "postgresql": { "parameters": { "work_mem": "8MB" } } }).to_string();
    view.services.patroni.config = Some(json!({ "hacluster": { "before": before } }));
    assert_eq!(config.manage().unverified_change(&view).unwrap().previous_settings, "work_mem = 8MB");
    assert!(kind(json!({ "group": { "name": "a" } })).manage().unverified_change(&view).is_none());
}

#[test]
fn guard_reports_its_confined_setting() {
    let unconfined = kind(json!({ "assert": { "check": "true", "message": "no", "sandboxed": false } }));
    assert_eq!(unconfined.manage().guard(), Some((&"true".to_owned().into(), Some(false))));
    let waits = kind(json!({ "wait": { "run": "true" } }));
    assert_eq!(waits.manage().guard(), Some((&"true".to_owned().into(), None)));
}

#[test]
fn unit_is_configured_by_its_own_files_and_those_of_its_template() {
    let Kind::Unit(unit) = kind(json!({ "unit": { "name": "a@b" } })) else { panic!() };
    let names = ["a@b.service", "a@b.service.d/x.conf", "a@.service.d/x.conf", "service.d/x.conf"];
    assert!(names.iter().all(|name| unit.can_be_configured_by(&format!("/etc/systemd/system/{name}"))));
    for path in ["/etc/systemd/system/b.service", "/etc/other/a@b.service", "/etc/systemd/system/x.conf"] {
        assert!(!unit.can_be_configured_by(path), "{path}");
    }
}

/// The ledger's removal record contains no file content, and there is no record for a resource that
/// cannot be removed.
#[test]
fn removal_record_holds_only_the_data_needed_for_removal() {
    let undo = |spec: Value| kind(spec).removal_record();
    let file = json!({ "file": { "path": "/a", "content": "x", "owner": "app" } });
    assert_eq!(undo(file), Some(json!({ "file": { "path": "/a", "owner": "app", "group": "root" } })));
    let block = json!({ "block": { "path": "/a", "content": "x" } });
    assert_eq!(undo(block), Some(json!({ "block": { "path": "/a" } })));
    let manifest = json!({ "manifest": { "name": "a", "content": "x" } });
    assert_eq!(undo(manifest), Some(json!({ "manifest": { "name": "a" } })));
    assert_eq!(undo(json!({ "command": { "name": "a", "run": "true", "creates": "/a" } })), None);
    let link = json!({ "link": { "path": "/a", "target": "/b", "overwrite": false } });
    assert_eq!(undo(link.clone()), Some(link));
}
