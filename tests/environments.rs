//! Tests of inventories that extend a base file. No test here contacts a host.

use std::fs;

use hacluster::inventory::{self, Catalog};
use serde_json::Value;

use super::cli::{TestProject, VALID_INVENTORY};

const OVERLAY: &str = "[cluster]\nname    = \"staging\"\nextends = \"shared/base.toml\"\n";

/// Returns a project whose `cluster.toml` has the tables in `overlay` and extends `base`.
fn project(base: &str, overlay: &str) -> TestProject {
    let project = TestProject::new(&format!("{OVERLAY}{overlay}"));
    fs::create_dir(project.path().join("shared")).unwrap();
    fs::write(project.path().join("shared/base.toml"), base).unwrap();
    project
}

/// Returns the location, code and message of each error that `validate` reports.
fn errors(project: &TestProject) -> String {
    let output = project.run(&["--json", "validate"]);
    let lines = output.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let describe = |line: Value| {
        let (location, text) = (&line["locations"][0], |value: &Value| value.as_str().unwrap().to_owned());
        format!(
            "{}:{} {} {}\n",
            text(&location["file"]),
            location["line"],
            text(&line["code"]),
            text(&line["message"])
        )
    };
    lines.filter(|line| line["severity"] == "error").map(describe).collect()
}

#[test]
fn the_command_in_a_problem_names_the_selected_inventory() {
    let project = TestProject::new(VALID_INVENTORY);
    let text = format!("{VALID_INVENTORY}\n[[postgres.user]]\nname = 'shop'\npassword = 'literal'\n");
    fs::write(project.path().join("my staging.toml"), text).unwrap();
    let error = project.run(&["--file", "my staging.toml", "validate"]).err;
    let error = error.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(error.contains("`hacluster --file 'my staging.toml' secrets set"), "{error}");
    let json = project.run(&["--json", "--file", "my staging.toml", "validate"]).out;
    assert!(json.contains("`hacluster --file 'my staging.toml' secrets set"), "{json}");
}

#[test]
fn tables_are_merged_and_lists_are_replaced() {
    let base = format!("\u{feff}{VALID_INVENTORY}\n[postgres.parameters]\nwork_mem = '8MB'\njit = false\n");
    let overlay = "ha = false\n[[node]]\nname = 'only'\naddress = '192.168.15.9'\n\
                   [postgres]\nparameters.work_mem = '4MB'\n[timescaledb]\nenabled = false\n";
    let project = project(&base, overlay);
    let merged = inventory::load(&project.path().join("cluster.toml"), Catalog::built_in()).unwrap();
    let context = merged.context();
    assert_eq!(
        (&context["cluster"]["name"], &context["postgres"]["version"]),
        (&"staging".into(), &17.into())
    );
    assert_eq!(context["postgres"]["parameters"], serde_json::json!({ "work_mem": "4MB", "jit": false }));
    let hosts = merged.hosts();
    assert!(hosts.len() == 1 && hosts[0].has("patroni") && !hosts[0].has("timescaledb"), "{hosts:?}");

    let mut standalone = inventory::parse("a", merged.standalone_text().as_bytes()).unwrap().context();
    standalone["cluster"]["extends"] = "shared/base.toml".into();
    assert_eq!(standalone, context);
    let file_of =
        |path: &str| merged.location_of(path).unwrap().to_string().rsplit('/').next().unwrap().to_owned();
    assert_eq!(
        [file_of("postgres.version"), file_of("node[0].name")],
        ["base.toml:25:11", "cluster.toml:6:8"]
    );
}

#[test]
fn errors_name_the_file_and_line_that_sets_the_value() {
    let base = VALID_INVENTORY.replace("version = 17", "verison = 17");
    insta::assert_snapshot!(errors(&project(&base, "[timescaledb]\nport = 'x'\n")), @r"
    cluster.toml:5 HAC-E012 `timescaledb.port` is 'x', a string; expected a port from 1 to 65535
    shared/base.toml:25 HAC-E010 unknown key `verison` in [postgres]
    ");
    let conflict = project(VALID_INVENTORY, "[vip]\ndatabase = '192.168.15.102'\n");
    insta::assert_snapshot!(errors(&conflict), @r#"cluster.toml:5 HAC-E021 VIP 192.168.15.102 is already the address of node "node2" (shared/base.toml:13:11: node "node2" uses it here)"#);
    // This rule runs after the inventory is loaded.
    let unused_pin = project(&format!("{VALID_INVENTORY}[packages.versions]\nnothing = '1.0'\n"), "");
    insta::assert_snapshot!(unused_pin.run(&["validate"]).err, @r#"
    HAC-E043

      × `packages.versions.nothing` has no effect: no step installs "nothing"
        ╭─[shared/base.toml:30:1]
     29 │ [packages.versions]
     30 │ nothing = '1.0'
        · ───────
        ╰────
      help: the playbooks install these packages: ca-certificates, chrony, curl, etcd-client,
            etcd-server, iproute2, keepalived, logrotate, nftables, openssl, patroni, postgresql-17,
            postgresql-17-timescaledb, postgresql-client-17, procps, python3, python3-etcd,
            python3-psutil, python3-psycopg2, python3-yaml, tzdata-legacy

    error: 1 problem
    "#);
}

#[test]
fn an_unusable_base_file_is_an_error() {
    let nested = project("[cluster]\nextends = 'base.toml'\n", "");
    let syntax = project("[network]\n\nsubnet = 10.0.0.0/24\n", "");
    let literal = project("[redis]\npassword = 'hunter2'\n", "");
    assert!(!literal.run(&["validate"]).err.contains("hunter2"));
    let not_toml = TestProject::new(&OVERLAY.replace("base.toml", "notes.txt"));
    let all = [nested, syntax, literal, not_toml, TestProject::new(OVERLAY)];
    insta::assert_snapshot!(all.iter().map(errors).collect::<String>(), @"
    shared/base.toml:2 HAC-E243 a base file cannot extend another file
    shared/base.toml:3 HAC-E001 invalid TOML: invalid float, expected nothing
    shared/base.toml:2 HAC-E060 `password` contains a literal secret
    cluster.toml:3 HAC-E243 the base file shared/notes.txt is not a .toml file
    cluster.toml:3 HAC-E243 cannot read the base file shared/base.toml: No such file or directory (os error 2)
    ");
}

#[test]
fn no_command_rewrites_the_base_file() {
    let project = project(VALID_INVENTORY, "");
    assert_eq!(project.run(&["fmt", "--upgrade"]).code, 0);
    insta::assert_snapshot!(project.run(&["rollback"]).err, @"
    error: cannot roll back cluster.toml: it extends shared/base.toml
    hint: revert the change in git and run `hacluster apply`; `hacluster history` shows the commit of each run
    ");
    let added = project.run(&["node", "add", "node4", "192.168.15.104", "--role=-etcd"]);
    assert!(added.code == 1 && added.err.contains("add the node manually"), "{}", added.err);
    let read = |name: &str| fs::read_to_string(project.path().join(name)).unwrap();
    assert_eq!([read("cluster.toml"), read("shared/base.toml")], [OVERLAY, VALID_INVENTORY]);
}
