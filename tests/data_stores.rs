//! Tests of the declared data stores: `explain data`, the ownership of paths, and errors in `[[data]]`.

use std::fs;

use serde_json::Value;

use super::cli::{TestProject, inventory_with};

const BUCKET: &str = "[s3]\nendpoint = \"s3.example.org\"\nbucket = \"cold\"\n";

fn with_docker(tables: &str) -> TestProject {
    let project = TestProject::new(&inventory_with(&format!("[docker]\n{BUCKET}{tables}")));
    fs::create_dir(project.path().join("templates")).unwrap();
    fs::write(project.path().join("templates/wiki.yaml"), "services: {}\n").unwrap();
    project
}

fn app(name: &str, directory: &str) -> String {
    format!(
        "[[app]]\nname = \"{name}\"\nimage = \"shop:1\"\nworker = true\nhosts = [\"@docker\"]\nvolumes = {{ \"/data\" = \"{directory}\" }}\n"
    )
}

fn compose(directory: &str) -> String {
    format!(
        "[[compose]]\nname = \"wiki\"\nfile = \"wiki.yaml\"\nhost = \"node1\"\ndirectories = [\"{directory}\"]\n"
    )
}

fn store_names(project: &TestProject) -> Vec<String> {
    let output = project.run(&["--json", "explain", "data"]);
    assert_eq!(output.code, 0, "{}", output.out);
    let rows = output.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    rows.filter_map(|row| Some(row["store"].as_str()?.to_owned())).collect()
}

#[test]
fn the_guide_shows_the_table_of_the_example() {
    let text =
        TestProject::new(include_str!("../inventories/two-servers.toml")).run(&["explain", "data"]).out;
    let table = text.split_once("\n\n").unwrap().0;
    assert!(include_str!("../docs/guides/data.md").contains(&format!("```text\n{table}\n```")), "{table}");
}

#[test]
fn data_without_a_backup_is_named() {
    let project = with_docker(&app("shop", "/srv/shop"));
    insta::assert_snapshot!(project.run(&["explain", "data"]).out, @"
    STORE        NODES                COPIES      BACKUP      LOST WITH ALL ITS NODES
    app-shop     node1, node2, node3  1 per node  NONE        everything
    etcd         node1, node2, node3  3           not needed  nothing: Patroni and `apply` write it again
    postgres     node1, node2, node3  3           NONE        everything
    timescaledb  node1                1           NONE        everything

    STORE        CONTENTS                             RESTORE
    app-shop     the volumes of the application shop
    etcd         Patroni's leader lock and settings
    postgres     the databases
    timescaledb  the time series

    Without a backup: app-shop, postgres, timescaledb.
    ");
    assert!(project.run(&["validate"]).err.contains("the data of app-shop has no backup"));
    for choice in ["", "enabled = false"] {
        let chosen = with_docker(&format!("{}[data_backup]\n{choice}", app("shop", "/srv/shop")));
        let output = chosen.run(&["validate"]);
        assert!(output.code == 0 && !output.err.contains("HAC-W342"), "{}", output.err);
    }
}

#[test]
fn a_repository_on_the_same_node_is_not_called_a_protection_against_its_loss() {
    let tables = format!("{}[backup]\nhost = \"node1\"\n[data_backup]\n", compose("/srv/wiki"));
    let text = with_docker(&tables).run(&["explain", "data"]).out;
    for store in ["compose-wiki ", "postgres ", "timescaledb "] {
        let row = text.lines().find(|line| line.starts_with(store)).unwrap();
        assert!(row.ends_with("everything: node1 also has the backups"), "{row}");
    }
}

#[test]
fn two_components_cannot_own_one_path() {
    for tables in [
        compose("/var/lib/postgresql"),
        compose("/var/lib/postgresql/17/cold/base"),
        format!("{}{}", compose("/srv/wiki"), compose("/srv/wiki/blog").replace("\"wiki\"", "\"blog\"")),
        format!("{}[data_backup]\n", app("shop", "/var/lib")),
    ] {
        let output = with_docker(&tables).run(&["validate"]);
        assert!(output.code == 1 && output.err.contains("HAC-E341"), "{tables}{}", output.err);
        assert!(!output.err.contains("playbooks/"), "{}", output.err);
    }
}

#[test]
fn a_mounted_path_belongs_to_one_store() {
    let apps = [("a", "/srv/shop/images"), ("b", "/srv/shop"), ("c", "/srv/shop/"), ("d", "/srv/wiki/files")];
    let apps = apps.into_iter().chain([("e", "/var/run/docker.sock"), ("f", "/")]);
    let apps: String = apps.map(|(name, path)| app(name, path)).collect();
    let project = with_docker(&format!("{apps}{}[data_backup]\n", compose("/srv/wiki")));
    assert_eq!(store_names(&project), ["app-b", "app-d", "compose-wiki", "etcd", "postgres", "timescaledb"]);
    // Without backups, nothing replaces a directory that an application only mounts.
    assert_eq!(with_docker(&app("shop", "/var/lib")).run(&["validate"]).code, 0);
}

#[test]
fn an_excluded_store_must_exist() {
    let output = with_docker(&format!("{}[data_backup]\nexclude = [\"app-shpo\"]", app("shop", "/srv/shop")));
    assert!(output.run(&["validate"]).err.contains("did you mean \"app-shop\"?"));
}

fn with_playbook(body: &str) -> TestProject {
    let project = with_docker("[data_backup]\n");
    fs::create_dir(project.path().join("playbooks")).unwrap();
    let text = format!("[playbook]\nname = \"own\"\ntitle = \"own\"\non = \"base\"\n{body}");
    fs::write(project.path().join("playbooks/own.toml"), text).unwrap();
    project
}

#[test]
fn an_undeclared_data_directory_is_listed() {
    let project = with_playbook("[[step]]\nname = \"d\"\ndirectory = { path = \"/srv/own\", data = true }");
    assert!(project.run(&["explain", "data"]).out.contains("unknown: the data is not declared"));
}

#[test]
fn the_units_of_a_declared_store_are_guarded_and_protected_from_package_scripts() {
    let project = with_playbook(
        "[[data]]\nname = \"own\"\npaths = [\"/srv/own\"]\nunits = [\"own\", \"pool@.service\"]",
    );
    let policy = project.run(&["render", "base/policy-rc.d.j2", "--on", "node1"]).out;
    assert!(policy.contains(" | own | pool@*) ;;"), "{policy}");
    let graph = project.run(&["graph", "--steps"]).out;
    assert!(graph.contains("guard"), "{graph}");
}

#[test]
fn a_wrong_declaration_is_reported_at_its_table() {
    for (keys, message) in [
        ("paths = [\"/srv/a\"]", "has no `name`"),
        ("name = \"a\"", "has no `paths`"),
        ("name = \"A b\"\npaths = [\"/srv/a\"]", "not a valid name"),
        ("name = \"postgres\"\npaths = [\"/srv/a\"]", "two stores are named"),
        ("name = \"a\"\npaths = [\"srv\"]", "must be absolute"),
        ("name = \"a\"\npaths = [\"/srv/a\"]\ndump = \"true\"", "only one of"),
        ("name = \"a\"\npaths = [\"/srv/a\"]\ncopy = \"stop\"", "cannot have copy"),
        ("name = \"a\"\npaths = [\"/srv/a\"]\nunits = [\"a b\"]", "not the name of a service"),
    ] {
        let output = with_playbook(&format!("[[data]]\n{keys}")).run(&["validate"]);
        let is_expected = output.err.contains(message) && output.err.contains("playbooks/own.toml:5");
        assert!(output.code == 1 && is_expected, "{keys}\n{}", output.err);
    }
}

#[test]
fn a_writable_mount_without_a_backup_is_listed() {
    let unprotected =
        |project: &TestProject| project.run(&["explain", "data"]).out.lines().last().unwrap().to_owned();
    let apps = [("a", "/usr/local/shop"), ("b", "/etc/shop:ro"), ("c", "/etc/localtime")];
    let apps = apps.map(|(name, path)| app(name, path)).concat();
    let project = with_docker(&format!("{apps}{}[data_backup]\n", compose("/srv/wiki")));
    let file =
        "services: { web: { image: 'web:1', volumes: ['/etc/letsencrypt:/tls', '/run/docker.sock:/s'] } }";
    fs::write(project.path().join("templates/wiki.yaml"), file).unwrap();
    assert_eq!(
        unprotected(&project),
        "Without a backup: app-a_mounts, compose-wiki_mounts, postgres, timescaledb."
    );

    let servers = r#"servers = ["node1", "node2", "node3"]"#;
    let nomad = format!("{}[data_backup]\n[consul]\n{servers}\n[nomad]\n{servers}\n", app("a", "uploads"));
    assert!(unprotected(&with_docker(&nomad)).contains("app-a_volumes"));
}
