//! Tests that values with special meaning in a shell or a configuration file reach the host
//! unchanged and are never executed.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use hacluster::facts::{Facts, View};
use hacluster::playbook::lint::Lint;
use hacluster::playbook::resource::{Change, Kind};
use serde_json::{Value, json};

use super::lab_with;

/// The values to test. They are inserted into the inventory as TOML literal strings.
const VALUES: [&str; 8] = [
    "$(touch HERE)",
    "`touch HERE`; touch HERE #",
    "a: b\", \"c\": [\\",
    "\\u0041 \\x41 \\n %n %s %% ${HOME} $$",
    "* [x] {y} !z &w @v | > ?",
    "/* -- */ E'x' <b>é漢𝕏</b>",
    " a  b ",
    "~ ~root null yes 0x10 1e3",
];

/// Runs the script of a step with its helper commands replaced by the shell `functions`.
fn run_step(dir: &Path, functions: &str, kind: &Kind, change: &Change) {
    let text = format!("{functions}\n{}", kind.manage().apply_script(change).expose());
    Command::new("dash").args(["-c", &text]).current_dir(dir).output().unwrap();
}

/// Passes the values through templates and scripts, both from the inventory and from a host's
/// facts.
#[test]
fn hostile_values_arrive_unchanged_and_are_not_executed() {
    let dir = tempfile::tempdir().unwrap();
    let trace = dir.path().join("ran");
    let values = VALUES.map(|value| value.replace("HERE", trace.to_str().unwrap()));
    check_parameters(dir.path(), &values);
    check_facts(dir.path(), &values);
    assert!(!trace.exists(), "a value was run");
}

fn check_parameters(dir: &Path, values: &[String]) {
    let rows = values.iter().enumerate().map(|(at, value)| format!("\"extra.a{at}\" = '''{value}'''\n"));
    let table = format!("[postgres.parameters]\n{}\n[timescaledb]", rows.collect::<String>());
    let cluster = lab_with("[timescaledb]", &table);
    let kind = cluster.resolved_kind("cluster/patroni_config:dynamic-config", |_| ());
    let yaml = cluster.file_text("node1/file:/etc/patroni/config.yml");

    let mut view = View::default();
    view.services.patroni.config = Some(json!({}));
    let change = kind.manage().diff(&Facts::default(), &view);
    let curl = "curl() { for word; do case $word in @*) cat \"${word#@}\" >>sent ;; esac; done; }";
    run_step(dir, curl, &kind, &change);
    let sent = fs::read(dir.join("sent")).unwrap();
    // Parse only the first request. The second one marks the change as verified.
    let sent: Value = serde_json::Deserializer::from_slice(&sent).into_iter().next().unwrap().unwrap();

    let mut expected = BTreeMap::new();
    for (at, value) in values.iter().enumerate() {
        let name = format!("extra.a{at}");
        assert_eq!(sent["postgresql"]["parameters"][&name], **value);
        expected.insert(format!("bootstrap.dcs.postgresql.parameters.{name}"), value.clone());
    }
    assert_eq!(Lint::named("patroni").unwrap().compare(&yaml, &expected), Vec::new());
}

fn check_facts(dir: &Path, values: &[String]) {
    let cluster = lab_with("version = 17", "version = 17\npackages = \"pgdg\"");
    for value in values {
        let id = "node1/file:/etc/apt/sources.list.d/pgdg.sources";
        let kind = cluster.resolved_kind(id, |facts| facts.identity.codename.clone_from(value));
        run_step(dir, "hac_put() { cat >put; }", &kind, &Change::Create(Vec::new()));
        let put = fs::read_to_string(dir.join("put")).unwrap();
        assert!(put.contains(&format!("\nSuites: {value}-pgdg\n")), "{put}");
    }
}
