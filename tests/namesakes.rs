//! Tests of custom playbooks whose names a later release gave to built-in playbooks, tables or roles.
//!
//! The names come from the program, so a new component is tested without an edit here. A cluster with such a
//! playbook must equal the cluster in which that playbook has an unused name.

use std::collections::{BTreeMap, BTreeSet};

use hacluster::base::builtin;
use hacluster::facts::{Facts, HostIdentity, Interface};
use hacluster::inventory::namesake::replaced_playbooks;
use hacluster::inventory::{self, Catalog};
use hacluster::playbook;
use hacluster::playbook::expand::{Resource, expand};
use hacluster::playbook::render::Renderer;

use crate::cli::{TestProject, VALID_INVENTORY, inventory_with};
use crate::overrides::{codes, problems, write};
use crate::tier::sample;

/// The tables and roles that no playbook declares, and the playbooks that cannot have a namesake.
const RESERVED: &str = "cluster network site ssh secrets node truenas vip etcd postgres s3 k3s metallb \
    ingress cloudflare firewall packages drift limits base pki patroni keepalived k3s_node k3s_agent app backup \
    backup-repository cert-manager databases dns dumps haproxy k3s-address manifests node_exporter pgbouncer pihole \
    postgres_exporter public-certificate redis sentinel sshd timescaledb";

/// The suffix that turns a name into an unused one.
const UNUSED: &str = "_unused";

/// Components with reserved names.
const OLD_TABLES: &str = "[firewall]\n[k3s]\n[redis]\npersistence = 'cache'\n[haproxy]\n[node_exporter]\n[backup]\nhost = \"node3\"\n";

/// Later components, each with the tables and roles that it needs.
const NEW_TABLES: [(&str, &str); 7] = [
    ("", "[firewall]\n[redis]\npersistence = 'cache'\n[backup]\nhost = \"node3\"\n"),
    ("data_backup", "[data_backup]\n"),
    ("monitoring metrics_gateway", "[monitoring]\n"),
    ("monitoring metrics_gateway grafana", "[grafana]\n"),
    ("docker", "[docker]\n"),
    ("docker edge", "[edge]\nproxy = \"haproxy\"\ncertificate = \"self-signed\"\n"),
    ("docker edge", "[[app]]\nimage = \"example/web:1\"\nnames = [\"www.example.org\"]\n"),
];

/// Returns the playbook, table and role names that are not reserved.
fn new_names() -> Vec<String> {
    let catalog = Catalog::built_in();
    let playbooks = builtin::playbooks().into_keys().map(|file| file.trim_end_matches(".toml").to_owned());
    let tables = catalog.schema().keys("").iter().map(|key| key.name).chain(catalog.roles());
    let names: BTreeSet<String> = playbooks.chain(tables.map(str::to_owned)).collect();
    let is_old = |name: &str| RESERVED.split_whitespace().any(|old| old == name);
    // These two are on without their tables, and give way to a namesake.
    let names: Vec<String> = names
        .into_iter()
        .filter(|name| !is_old(name) && !["recorder", "data_backup"].contains(&name.as_str()))
        .collect();
    assert!(names.len() > 50 && names.iter().any(|name| name == "metrics_gateway"), "{names:?}");
    names
}

fn without_table(name: &str) -> String {
    format!(
        "[playbook]\nname = \"{name}\"\ntitle = \"own\"\non = \"base\"\nneeds = [\"base\", \"patroni\"]\n\
         [[step]]\nname = \"a\"\nfile = {{ path = \"/etc/own-{name}\", content = \"x\" }}\n"
    )
}

/// Returns a playbook that reads its table and its role. Its settings have names that built-in tables use too.
fn with_table(name: &str, port: usize) -> String {
    format!(
        r#"[playbook]
name  = "{name}"
title = "own"
needs = ["base", "redis"]
[settings]
port    = {{ type = "port", default = 1024, doc = "a port" }}
exclude = {{ type = ["text"], default = [], doc = "a list" }}
[[port]]
number      = "port"
service     = "own{port}"
from        = ["lan"]
description = "own"
[[validation]]
when    = "{name}.port != {port} or not computed.with.{name}"
message = "the playbook does not see its own table"
help    = "none"
[[step]]
name = "a"
when = "'{name}' in host.roles"
file = {{ path = "/etc/own-{name}", content = "{{{{ {name}.port }}}} {{{{ computed.with.{name}|length }}}}" }}
"#
    )
}

/// Returns a project with a custom playbook for each name. A name with a hyphen cannot have a table.
fn project(tables: &str, names: &[String], has_tables: bool, suffix: &str) -> TestProject {
    let (project, mut inventory) = (TestProject::new(""), inventory_with(tables));
    for (index, name) in names.iter().map(|name| format!("{name}{suffix}")).enumerate() {
        let (port, has_table) = (20_000 + index, has_tables && !name.contains('-'));
        if has_table {
            inventory.push_str(&format!("[{name}]\nhosts = [\"node1\", \"node2\"]\nport = {port}\n"));
        }
        let text = if has_table { with_table(&name, port) } else { without_table(&name) };
        write(&project, &format!("playbooks/{name}.toml"), &text);
    }
    write(&project, "cluster.toml", &inventory);
    project
}

/// Returns the lines of each resource: its playbook, its definition and its rendered templates. The entry
/// `warnings` has those of the inventory.
fn resources(project: &TestProject) -> BTreeMap<String, BTreeSet<String>> {
    let (files, _) = playbook::files(Some(&project.path().join("playbooks")), None);
    let inventory = inventory::load(&project.path().join("cluster.toml"), Catalog::of(&files).0).unwrap();
    let renderer = Renderer::new(None, None).with_secret_lookup(|_| "a".repeat(32));
    let addresses = inventory.hosts().iter().map(|host| host.address.to_string()).collect();
    let interfaces = vec![Interface { name: "eth0".to_owned(), addresses }];
    let facts =
        Facts { identity: HostIdentity { interfaces, ..HostIdentity::default() }, ..Facts::default() };
    let normalize = |text: &str| text.replace(UNUSED, "").replace("builtin-", "");
    let describe = |resource: &Resource| {
        let templates = resource.kind.manage().templates().into_iter();
        let contents = templates.map(|name| resource.render(&renderer, name, &facts).unwrap());
        let mut text = format!("{}\n{}\n", resource.playbook, serde_json::to_string(&resource.kind).unwrap());
        text.extend(contents);
        (normalize(&resource.id), normalize(&text).lines().map(str::to_owned).collect())
    };
    let all = expand(&playbook::read(&files).unwrap(), &inventory.context(), &renderer).unwrap();
    // The first node has every role.
    let described = all.iter().filter(|resource| resource.hosts[0] == "node1").map(describe);
    let warnings = inventory.warnings().iter().map(|warning| normalize(&warning.message)).collect();
    described.chain([("warnings".to_owned(), warnings)]).collect()
}

fn assert_names_make_no_difference(tables: &str, names: &[String], has_tables: bool) {
    let [taken, unused] = ["", UNUSED].map(|suffix| project(tables, names, has_tables, suffix));
    let ended = taken.run(&["validate"]);
    assert_eq!(ended.code, 0, "{names:?}: {}", ended.err);
    let [found, expected] = [&taken, &unused].map(resources);
    assert!(names.iter().all(|name| found.contains_key(&format!("node1/file:/etc/own-{name}"))), "{names:?}");
    for id in found.keys().chain(expected.keys()) {
        let [found, expected] = [&found, &expected].map(|all| all.get(id).cloned().unwrap_or_default());
        let difference: Vec<_> = found.symmetric_difference(&expected).collect();
        assert!(difference.is_empty(), "{id}: {difference:#?} with {names:?}");
    }
}

#[test]
fn playbooks_with_all_later_names_change_nothing_else() {
    assert_names_make_no_difference(OLD_TABLES, &new_names(), false);
}

#[test]
fn a_custom_recorder_turns_the_default_one_off() {
    for has_table in [false, true] {
        let ids = resources(&project(OLD_TABLES, &["recorder".to_owned()], has_table, ""));
        assert!(ids.contains_key("node1/file:/etc/own-recorder"));
        assert!(!ids.values().flatten().any(|line| line.contains("hacluster-pg-rewind")));
    }
}

#[test]
fn tables_with_all_later_names_change_nothing_else() {
    assert_names_make_no_difference(OLD_TABLES, &new_names(), true);
}

#[test]
fn a_namesake_works_beside_the_later_components_that_do_not_need_its_name() {
    let cases = new_names().into_iter().flat_map(|name| [(name.clone(), false), (name, true)]);
    for (name, has_table) in sample(cases, usize::MAX) {
        let is_possible = |(needs, _): &&(&str, &str)| !needs.split(' ').any(|need| need == name);
        let tables: String = NEW_TABLES.iter().filter(is_possible).map(|(_, table)| *table).collect();
        assert_names_make_no_difference(&tables, &[name], has_table);
    }
}

#[test]
fn a_custom_port_with_the_name_of_a_built_in_one_has_its_own_sources() {
    assert_names_make_no_difference(OLD_TABLES, &["ntp", "kubelet"].map(str::to_owned), true);
}

#[test]
fn the_name_app_is_usable() {
    assert_names_make_no_difference("[k3s]\n[redis]\npersistence = 'cache'\n", &["app".to_owned()], true);
}

#[test]
fn a_playbook_with_a_reserved_name_is_refused_until_it_has_the_marker() {
    assert_eq!(codes(&problems(&project("", &["sshd".to_owned()], false, ""), &["validate"])), ["HAC-E151"]);
}

#[test]
fn a_component_that_needs_a_taken_name_is_refused() {
    let cases = [
        ("[logs]\n", "logs", false),
        ("[monitoring]\n[redis]\npersistence = 'cache'\n", "metrics_gateway", true),
    ];
    let mut lines = Vec::new();
    for (tables, name, has_table) in cases {
        let found = problems(&project(tables, &[name.to_owned()], has_table, ""), &["validate"]);
        lines.extend(found.into_iter().filter(|line| line.starts_with("HAC-E")));
    }
    lines.extend(problems(&project("", &["logs".to_owned()], false, ""), &["validate"]));
    insta::assert_snapshot!(lines.join("\n"), @r#"
    HAC-E431 cluster.toml:29 the built-in [logs] needs the name "logs", which belongs to the custom playbook playbooks/logs.toml | set name = "my_logs" in the custom playbook
    HAC-E431 cluster.toml:29 the built-in [monitoring] needs the name "metrics_gateway", which belongs to the custom playbook playbooks/metrics_gateway.toml | set name = "my_metrics_gateway" in the custom playbook, and rename [metrics_gateway] and its variables likewise
    HAC-W430 playbooks/logs.toml:1 the custom playbook logs has the name of a built-in component, which is therefore unavailable | set name = "my_logs" in the custom playbook
    "#);
}

#[test]
fn the_file_name_alone_does_not_decide() {
    for (file, name, expected) in [("logs", "my_logs", &[][..]), ("mine", "logs", &["HAC-W430"])] {
        let project = TestProject::new(VALID_INVENTORY);
        write(&project, &format!("playbooks/{file}.toml"), &without_table(name));
        assert_eq!(codes(&problems(&project, &["validate"])), expected, "{file}");
    }
}

#[test]
fn the_marker_in_the_hint_turns_a_namesake_into_a_replacement() {
    let project = project("", &["replica-wakeup".to_owned()], false, "");
    let runs_built_in = || project.run(&["graph"]).out.contains("builtin-replica-wakeup");
    assert!(runs_built_in());
    let warning = problems(&project, &["validate"]).concat();
    let marker = warning.split("instead, set ").nth(1).unwrap().trim_end_matches(" in [playbook]");
    let text = without_table("replica-wakeup").replace("title", &format!("{marker}\ntitle"));
    write(&project, "playbooks/replica-wakeup.toml", &text);
    assert_eq!((problems(&project, &["validate"]), runs_built_in()), (vec![], false));
}

/// Asserts that the playbook replaces its original after the last third of its steps gave way to a new one.
fn assert_edited_copy_replaces(name: &str, text: &str) {
    let mut copy: toml::Table = text.parse().unwrap();
    let own: toml::Table = without_table("own").parse().unwrap();
    let steps = copy.entry("step").or_insert(toml::Value::Array(Vec::new())).as_array_mut().unwrap();
    steps.truncate(steps.len() - steps.len() / 3);
    steps.push(own["step"][0].clone());
    assert_eq!(replaced_playbooks(name, &copy.to_string(), &|_| true), [name]);
}

#[test]
fn an_edited_copy_of_every_playbook_replaces_it() {
    for (file, source) in builtin::playbooks() {
        assert_edited_copy_replaces(file.trim_end_matches(".toml"), &source.text);
    }
}

#[test]
fn a_rewritten_playbook_replaces_the_one_whose_template_it_uses() {
    let step = "[[step]]\nname = \"b\"\nfile = { path = \"/etc/b\", template = \"docker/daemon.json.j2\" }\n";
    let text = with_table("docker", 2000) + step;
    assert_eq!(replaced_playbooks("docker", &text, &|_| false), ["docker"]);
    assert_eq!(replaced_playbooks("docker", &text, &|_| true), [""; 0], "the template is the user's own");
}
