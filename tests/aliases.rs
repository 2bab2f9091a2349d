//! Tests of the aliases and warning codes of a user's own component, through the command line.

use std::fs;

use crate::cli::{TestProject, VALID_INVENTORY, inventory_with};
use crate::overrides::{codes, problems, write};

const PLAYBOOK: &str = r#"[playbook]
name  = "shop"
title = "a shop"

[settings]
workers = { type = "number", default = 4, doc = "worker processes" }
level   = { choices = ["normal", "high"], doc = "log level" }

[aliases]
keys.procs           = "workers"
values.level.norm    = "normal"
steps."how it is set" = "config"

[[validation]]
when    = "shop.workers < 2"
warning = true
code    = "shop-1"
message = "one worker blocks on every request"
help    = "write workers = 2"

[[step]]
name = "config"
file = { path = "/etc/shop.conf", template = "shop.j2" }

[[step]]
name    = "start"
after   = ["how it is set"]       # the old name
command = { run = "shop", creates = "/run/shop" }
"#;

const TEMPLATE: &str = "shop.procs={{ shop.procs }} {{ shop.level }} {{ computed.with.postgres|length }}\n";

fn shop(playbook: &str, table: &str) -> TestProject {
    let project = TestProject::new(&inventory_with(&format!("\n[shop]\n{table}")));
    for (directory, name, text) in [("playbooks", "shop.toml", playbook), ("templates", "shop.j2", TEMPLATE)]
    {
        fs::create_dir(project.path().join(directory)).unwrap();
        fs::write(project.path().join(directory).join(name), text).unwrap();
    }
    project
}

#[test]
fn old_names_work_until_fmt_replaces_them() {
    let project = shop(PLAYBOOK, "procs = 8 # busy\nlevel = \"norm\"\n");
    let rendered = || project.run(&["render", "--on", "node1", "shop.j2"]).out;
    let read = |name: &str| fs::read_to_string(project.path().join(name)).unwrap();
    assert_eq!(rendered(), "shop.procs=8 normal 3\n");
    let ended = project.run(&["validate"]);
    assert_eq!(ended.code, 0);
    insta::assert_snapshot!(ended.err, @r#"
    cluster.toml:31:1: warning[HAC-W120]: `shop.procs` is deprecated; use `workers`
    cluster.toml:32:1: warning[HAC-W120]: the value "norm" of `shop.level` is deprecated; use "normal"
    playbooks/shop.toml:27:12: warning[HAC-W125]: the value "how it is set" of `step.after` is deprecated; use "config"
    templates/shop.j2:1:15: warning[HAC-W126]: `shop.procs` is deprecated; use `shop.workers`
    hint: `hacluster fmt --upgrade` updates the files without changing their meaning
    "#);

    assert_eq!(project.run(&["fmt", "--upgrade"]).code, 0);
    assert!(
        read("cluster.toml").ends_with("workers = 8                       # busy\nlevel   = \"normal\"\n")
    );
    assert_eq!(read("playbooks/shop.toml"), PLAYBOOK.replace("[\"how it is set\"]", "[\"config\"]"));
    assert_eq!(
        read("templates/shop.j2"),
        "shop.procs={{ shop.workers }} {{ shop.level }} {{ computed.with.postgres|length }}\n"
    );
    assert_eq!(
        (rendered().as_str(), project.run(&["validate"]).err.as_str()),
        ("shop.procs=8 normal 3\n", "")
    );
}

#[test]
fn an_old_step_name_selects_the_same_resources() {
    let project = shop(PLAYBOOK, "");
    let graph = |target| project.run(&["graph", "--steps", "--target", target]);
    let (old, new) = (graph("shop/how it is set"), graph("shop/config"));
    assert!(new.out.contains("shop.conf"), "{}", new.err);
    assert_eq!((old.code, &old.out), (0, &new.out));
    insta::assert_snapshot!(old.err, @"warning[HAC-W127]: `shop/how it is set` is deprecated; use `shop/config`");
}

#[test]
fn an_alias_must_lead_to_something() {
    for (right, wrong) in [
        ("= \"workers\"", "= \"worker\""),
        ("keys.procs ", "keys.level "),
        ("set\" = \"config\"", "set\" = \"conf\""),
    ] {
        let ended = shop(&PLAYBOOK.replace(right, wrong), "").run(&["validate"]);
        assert!(ended.code == 1 && ended.err.contains("HAC-E097"), "{wrong}: {}", ended.err);
    }
}

#[test]
fn an_acknowledged_warning_hides_no_other() {
    let project = shop(PLAYBOOK, "workers = 1\n[backup]\nhost = \"node1\"\n");
    let file = project.path().join("cluster.toml");
    let text = fs::read_to_string(&file).unwrap();
    let shown = |codes: &str| {
        fs::write(&file, text.replace("[cluster]", &format!("[cluster]\nacknowledged_warnings = [{codes}]")))
            .unwrap();
        let out = project.run(&["--json", "validate"]).out;
        ["shop-1", "HAC-W101"].map(|code| out.contains(code))
    };
    assert_eq!(shown(""), [true, true]);
    assert_eq!(shown("'HAC-W101'"), [true, false]);
    assert_eq!(shown("'shop-1', 'HAC-W101'"), [false, false]);
}

#[test]
fn each_built_in_warning_has_its_own_code() {
    let mut codes: Vec<String> = Vec::new();
    for (name, source) in hacluster::base::builtin::playbooks() {
        let playbook: toml::Table = source.text.parse().unwrap();
        let rules = playbook.get("validation").and_then(toml::Value::as_array).into_iter().flatten();
        for rule in rules.filter(|rule| rule.get("warning").is_some()) {
            let code =
                rule.get("code").and_then(toml::Value::as_str).unwrap_or_else(|| panic!("{name}: no code"));
            assert!(hacluster::inventory::explain(code).is_some(), "{name}: {code}");
            codes.push(code.to_owned());
        }
    }
    let is_rule = |name: &str| {
        !name.contains("tests")
            && (["inventory/check/", "/checks", "/operations/"].iter().any(|part| name.contains(part))
                || ["workspace/", "connection/", "preflight/", "pipeline/", "cmd/"]
                    .iter()
                    .any(|dir| name.starts_with(dir)))
    };
    for (_, text) in crate::architecture::rust_files("src").into_iter().filter(|(name, _)| is_rule(name)) {
        let code = text.split("#[cfg(test)]").next().unwrap();
        let literals =
            code.split("\"HAC-W").skip(1).filter(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
        codes.extend(literals.map(|rest| format!("HAC-W{}", &rest[..3])));
    }
    codes.sort();
    assert!(codes.len() > 20 && codes.windows(2).all(|pair| pair[0] != pair[1]), "{codes:?}");
}

#[test]
fn a_former_built_in_name_is_unknown() {
    let validate = |tables: &str| problems(&TestProject::new(&inventory_with(tables)), &["validate"]);
    assert_eq!(codes(&validate("[redis]\npersistence = '1s'\nloss = '1s'\n")), ["HAC-E010"]);
    let found = validate("[truenas]\naddress = '192.168.15.50'\nplatform = 'scale'\n").concat();
    assert!(found.contains("run `fmt --upgrade` with hacluster 0.4.0"), "{found}");
}

#[test]
fn a_template_sees_the_preset_as_written() {
    let project = TestProject::new(&VALID_INVENTORY.replace("[postgres]", "[postgres]\npreset = 'normal'"));
    write(&project, "templates/own.j2", "{{ postgres.preset }}");
    assert_eq!(project.run(&["render", "--on", "node1", "own.j2"]).out.trim_end(), "normal");
}
