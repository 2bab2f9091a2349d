//! Tests of the ranges, dependencies and runtimes that a playbook's settings declare.

use std::fs;

use crate::cli::{TestProject, VALID_INVENTORY};

const SHOP: &str = r#"[playbook]
name       = "shop"
title      = "a shop"
repeatable = true

[settings]
name    = { type = "name", default = "a", unique = true, doc = "name" }
workers = { type = "number", default = 4, min = 1, max = 8, doc = "workers" }
user    = { type = "text", optional = true, requires = "realm", doc = "user" }
realm   = { type = "text", optional = true, doc = "realm" }
"#;

/// Returns the messages of `validate`, or `None` if it succeeds.
fn errors(name: &str, playbook: &str, tables: &str) -> Option<String> {
    let project = TestProject::new(&format!("{VALID_INVENTORY}\n{tables}\n"));
    fs::create_dir(project.path().join("playbooks")).unwrap();
    fs::write(project.path().join(format!("playbooks/{name}.toml")), playbook).unwrap();
    let output = project.run(&["--json", "validate"]);
    (output.code != 0).then_some(output.out)
}

#[test]
fn values_outside_the_constraints_are_refused() {
    let check = |keys: &str| errors("shop", SHOP, &format!("[[shop]]\n{keys}"));
    assert_eq!(check("workers = 1\n[[shop]]\nname = \"b\"\nworkers = 8\nuser = \"u\"\nrealm = \"r\""), None);
    assert_eq!(check("[[shop]]\nenabled = false\nworkers = 0"), None);
    for (keys, expected) in [
        ("workers = 0", "`shop[0].workers` is 0: the value must be from 1 to 8"),
        ("workers = 9", "set workers = 4, or remove the line"),
        ("user = \"u\"", "`user` needs `realm`"),
        ("[[shop]]", "two tables have this name"),
    ] {
        assert!(check(keys).unwrap().contains(expected), "{keys}");
    }
}

#[test]
fn contradictory_constraints_are_refused() {
    for (old, new, expected) in [
        ("min = 1", "min = 9", "`min` is greater than `max`"),
        ("min = 1", "min = 5", "the default is out of range"),
        ("unique = true", "min = 1", "numbers that the type accepts"),
        ("repeatable = true", "", "only to a repeatable table"),
        ("requires = \"realm\"", "requires = \"relm\"", "is not a known setting"),
        ("unique = true", "runtimes = []", "only to the playbook `app`"),
    ] {
        assert!(errors("shop", &SHOP.replace(old, new), "").unwrap().contains(expected), "{new}");
    }
}

#[test]
fn an_application_key_is_refused_unless_it_lists_the_runtime() {
    let check = |playbook: &str, runtimes: &str, key: &str| {
        let setting =
            format!("[settings]\nnew = {{ type = \"number\", default = 0, {runtimes} doc = \"\" }}\n");
        let tables = format!("[docker]\n[[app]]\nimage = \"a:1\"\n{key} = 2");
        let marker = hacluster::inventory::origin::current_marker("playbooks/app.toml").unwrap();
        let playbook = playbook.replacen("[playbook]\n", &format!("[playbook]\n{marker}\n"), 1);
        errors("app", &playbook.replace("[settings]\n", &setting), &tables)
            .map(|text| text.contains("HAC-E265"))
    };
    let current = hacluster::base::builtin::text("playbooks/app.toml").unwrap();
    assert_eq!(check(current, "", "new"), Some(true));
    assert_eq!(check(current, "runtimes = [\"nomad\"],", "new"), Some(true));
    assert_eq!(check(current, "runtimes = [\"docker\"],", "new"), None);

    let (start, rest) = current.split_once("runtimes = [").unwrap();
    let rest: String = rest.split("runtimes = [").map(|part| part.split_once("], ").unwrap().1).collect();
    let copy_without_runtimes = format!("{start}{rest}");
    assert_eq!(check(&copy_without_runtimes, "", "new"), None);
    assert_eq!(check(&copy_without_runtimes, "", "max_replicas"), Some(true));
}
