//! Inventories whose values are valid one by one, but cannot work together. `combinations.toml` has the cases.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;

use hacluster::base::problem::Problem;
use hacluster::inventory;
use serde::Deserialize;

use super::problems;
use crate::cli::{TestProject, VALID_INVENTORY};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Cases {
    base: String,
    parts: BTreeMap<String, String>,
    case: BTreeMap<String, Case>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    code: String,
    #[serde(default)]
    with: Vec<String>,
    toml: String,
    fixes: Vec<(String, String)>,
}

fn examine(text: &str) -> Vec<Problem> {
    problems(&inventory::parse("cluster.toml", text.as_bytes())).to_vec()
}

fn describe(problem: &Problem) -> String {
    let (line, _) = problem.source.line_column(problem.location().span.start);
    let line = problem.source.text.lines().nth(line - 1).unwrap();
    format!(
        "  at: {line}\n  {}: {}\n  hint: {}\n",
        problem.code,
        problem.message,
        problem.help.as_deref().unwrap()
    )
}

#[test]
fn each_conflict_is_reported_until_it_is_fixed() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/inventory/combinations.toml");
    let cases: Cases = toml::from_str(&fs::read_to_string(path).unwrap()).unwrap();
    let (mut shown, mut faults) = (String::new(), String::new());
    for (name, case) in &cases.case {
        let parts: String = case.with.iter().map(|part| cases.parts[part].as_str()).collect();
        let text = format!("{}\n{}{parts}", case.toml, cases.base);
        let found = examine(&text);
        let described: String = found.iter().map(describe).collect();
        if found.is_empty() || found.iter().any(|problem| problem.code != case.code) {
            writeln!(faults, "{name}: expected only {}\n{described}", case.code).unwrap();
        }
        writeln!(shown, "{name}\n{described}").unwrap();
        assert!(!case.fixes.is_empty(), "{name} has no fix");
        for (old, new) in &case.fixes {
            for problem in examine(&text.replacen(old, new, 1)) {
                writeln!(faults, "{name}: with {new:?}\n{}", describe(&problem)).unwrap();
            }
        }
    }
    assert!(faults.is_empty(), "{faults}");
    insta::assert_snapshot!("conflicts", shown);
}

#[test]
fn external_secret_needs_a_reader() {
    let warning = |name: &str, template: &str| {
        let tables =
            format!("[[postgres.user]]\nname = 'web'\n[[secrets.external]]\nname = '{name}'\nenv = 'S'\n");
        let project = TestProject::new(&format!("{VALID_INVENTORY}{tables}"));
        fs::create_dir(project.path().join("templates")).unwrap();
        fs::write(project.path().join("templates/own.j2"), template).unwrap();
        let output = project.run(&["validate", "--json"]);
        assert_eq!(output.code, 0, "{}{}", output.out, output.err);
        let mut records = output.out.lines().map(|line| line.parse::<serde_json::Value>().unwrap());
        records
            .find(|record| record["code"] == "HAC-W418")
            .map(|record| record["help"].as_str().unwrap().to_owned())
    };
    assert_eq!(warning("postgres-wbe", "").unwrap(), "did you mean \"postgres-web\"?");
    assert!(warning("licence", "{{ secret('other') }}").is_some());
    assert_eq!(warning("postgres-web", ""), None);
    assert_eq!(warning("sudo-password", ""), None);
    assert_eq!(warning("licence", "{{ secret('licence') }}"), None);
    assert_eq!(warning("key-node1", "{{ secret('key-' ~ host.name) }}"), None);
}
