//! Tests of Compose projects: the checks of their files, and the files that their nodes receive.

mod checks;
mod node_files;
mod templates;

use std::fs;

use serde_json::Value;

use super::cli::{TestProject, VALID_INVENTORY};

const MAIN: &str = "wiki/compose.yaml";

fn table(name: &str, file: &str, host: &str) -> String {
    format!("[[compose]]\nname = \"{name}\"\nfile = \"{file}\"\nhost = \"{host}\"\n")
}

/// Returns a cluster with the project `wiki` on node1. `more` continues its table.
fn cluster(file: &str, more: &str) -> TestProject {
    TestProject::new(&format!("{VALID_INVENTORY}[docker]\n{}{more}\n", table("wiki", file, "node1")))
}

fn write(cluster: &TestProject, name: &str, content: impl AsRef<[u8]>) {
    let path = cluster.path().join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

/// Returns a Compose file whose line 4 continues the service `web`.
fn service(more: &str) -> String {
    format!("services:\n  web:\n    image: web:1\n{more}\n")
}

fn json_lines(cluster: &TestProject, arguments: &[&str]) -> Vec<Value> {
    let output = cluster.run(&[&["--json"], arguments].concat());
    output.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Returns the problems that `validate` reports, each as `CODE FILE:LINE` and with its message and hint.
fn problems(cluster: &TestProject) -> Vec<(String, String)> {
    let lines = json_lines(cluster, &["validate"]);
    assert_ne!(lines, [] as [serde_json::Value; 0]);
    let describe = |problem: &Value| {
        let (place, text) = (&problem["locations"][0], |value: &Value| value.as_str().unwrap().to_owned());
        let location = format!("{} {}:{}", &text(&problem["code"])[4..], text(&place["file"]), place["line"]);
        (location, format!("{}; {}", text(&problem["message"]), text(&problem["help"])))
    };
    // These clusters have no backups and no secrets file.
    let is_expected = |line: &Value| line["code"] == "HAC-W342" || line["code"] == "HAC-E063";
    lines.iter().filter(|line| line["type"] == "problem" && !is_expected(line)).map(describe).collect()
}

fn locations(cluster: &TestProject) -> Vec<String> {
    problems(cluster).into_iter().map(|(location, _)| location).collect()
}

fn report(cluster: &TestProject) -> String {
    problems(cluster).iter().map(|(location, text)| format!("{location} {text}\n")).collect()
}

#[test]
fn env_has_the_references_and_numbers_of_an_application() {
    let cluster =
        cluster("wiki", "env = { URL = 'a:${secret://key|url}', TAG = 1.10, NEAR = '${secret:key}' }\n");
    write(&cluster, "wiki/compose.yaml", service("    env_file: a.env\n"));
    write(&cluster, "wiki/a.env", "A=$TAG\nB=$A\nC=${MISSPELLED}\n");
    let env = cluster.run(&["render", "compose/env.j2", "--on", "node1"]).out;
    assert!(env.contains("TAG=\"1.10\"") && !env.contains("|url"), "{env}");
    let report = report(&cluster);
    assert!(report.contains("W464") && report.contains("variables: MISSPELLED"), "{report}");
}

#[test]
fn a_build_secret_is_sent_unless_it_belongs_to_a_cluster() {
    let cluster = cluster("wiki", "");
    write(
        &cluster,
        "wiki/compose.yaml",
        service("    build: { context: app, secrets: [key] }\nsecrets: { key: { file: key } }\n"),
    );
    write(&cluster, "wiki/app/Dockerfile", "FROM scratch\n");
    write(&cluster, "wiki/key", "x");
    assert!(cluster.run(&["graph", "--steps"]).out.contains("/compose/wiki/key"));
    write(&cluster, "wiki/key", "# The cluster's secrets.");
    assert!(report(&cluster).contains("belongs to a cluster"));
}
