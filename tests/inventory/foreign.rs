//! Tests the hints for the keys of other tools with the cases in `cases/foreign.txt`.

use std::fs;
use std::path::Path;

use hacluster::inventory::{self, Catalog};
use serde_json::{Value as Json, json};

use super::fix::{apply, edits};
use super::one_key::errors;
use super::{format_problem, problems};
use crate::cli::{TestProject, VALID_INVENTORY};

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// Returns the hint of the only problem in `line`, after checking that its edit leaves no error.
fn working_hint(context: &str, line: &str) -> Result<String, String> {
    let start = if VALID_INVENTORY.contains(context) { "" } else { context };
    let valid = format!("{VALID_INVENTORY}{start}");
    let at = valid.rfind(context).unwrap() + context.len();
    let text = format!("{}{line}\n{}", &valid[..at], &valid[at..]);
    let result = inventory::parse("cluster.toml", text.as_bytes());
    let all = problems(&result);
    let is_relevant = |code: &str| code.starts_with("HAC-E") || ["HAC-W401", "HAC-W402"].contains(&code);
    let found: Vec<_> = all.iter().filter(|problem| is_relevant(problem.code)).collect();
    let [problem] = found[..] else {
        return Err(all.iter().map(format_problem).collect::<String>() + "not one error");
    };
    let (help, edits) = (problem.help.clone().unwrap(), edits(problem));
    if edits.is_empty() {
        return Ok(format!("(no edit) {help}"));
    }
    let left = errors("cluster.toml", &apply(&problem.source.text, &edits));
    left.first().map_or(Ok(help.clone()), |error| Err(format!("{help} leads to {error}")))
}

#[test]
fn each_hint_is_a_complete_replacement() {
    let (cases, mut updated, mut wrong) = (read("tests/cases/foreign.txt"), String::new(), Vec::new());
    let should_update = std::env::var("HACLUSTER_CASES").as_deref() == Ok("update");
    let (mut context, mut count) = (String::new(), 0);
    for row in cases.lines() {
        let Some(case) = row.strip_prefix("  ") else {
            context = row.replace("\\n", "\n") + "\n";
            updated.push_str(&format!("{row}\n"));
            continue;
        };
        let (line, expected) = case.split_once(" => ").unwrap_or((case, ""));
        let found = working_hint(&context, &line.replace("\\n", "\n"));
        match &found {
            Ok(hint) if hint == expected || should_update => {}
            Ok(other) | Err(other) => wrong.push(format!("{line} => {other}")),
        }
        updated.push_str(&format!("  {line} => {}\n", found.as_deref().unwrap_or(expected)));
        count += 1;
    }
    if should_update {
        fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases/foreign.txt"), updated).unwrap();
    }
    assert!(wrong.is_empty() && count > 80, "{count} cases:\n{}", wrong.join("\n"));
}

#[test]
fn every_rule_names_an_existing_key() {
    let (schema, rules) = (Catalog::built_in().schema(), read("src/inventory/foreign/rules.txt"));
    let all: Vec<&str> = schema.tables().map(|(table, _)| table).collect();
    let mut tables: Vec<&str> = Vec::new();
    for line in rules.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let Some((_, right)) = line.split_once(" => ") else {
            tables = line.trim_matches(['[', ']']).split(' ').collect();
            assert!(tables.iter().all(|table| all.contains(table) || ["*", "top"].contains(table)), "{line}");
            continue;
        };
        let action = right.split(" // ").next().unwrap();
        assert!(action != "remove" || right != action, "no reason: {line}");
        let (own, action) = match action.strip_prefix('[').and_then(|rest| rest.split_once("] ")) {
            Some((table, rest)) => (vec![table], rest),
            None if tables == ["*"] => (all.clone(), action),
            None => (tables.clone(), action),
        };
        for name in action.split(" or ") {
            let is_key = own.iter().flat_map(|table| schema.keys(table)).any(|key| key.name == name);
            let is_table = tables == ["top"] && all.contains(&name);
            assert!(is_key || is_table || name == "remove", "{line}");
        }
    }
}

#[test]
fn docker_daemon_takes_lists_and_tables() {
    let daemon = "daemon = { insecure-registries = ['registry.lan:5000'], features = { buildkit = true } }";
    let project = TestProject::new(&format!("{VALID_INVENTORY}[docker]\n{daemon}\n"));
    let output = project.run(&["render", "docker/daemon.json.j2", "--on", "node1"]);
    assert_eq!(output.code, 0, "{}", output.err);
    let rendered: Json = serde_json::from_str(&output.out).unwrap();
    assert_eq!(rendered["insecure-registries"], json!(["registry.lan:5000"]));
    assert_eq!(rendered["features"], json!({ "buildkit": true }));
}

#[test]
fn a_problem_of_an_expanded_playbook_points_at_the_users_line() {
    let apps = "[docker]\n[[app]]\nname = 'web'\nimage = 'a:1'\n\
                [[app]]\nname = 'mail'\nimage = 'a:1'\nvolumes = { '/data' = 'spool' }\n";
    for (tables, code, expected) in [
        (apps, "HAC-W342", "name = 'mail'"),
        ("[logs]\nstore = 'loki'\n", "HAC-W433", "[logs]"),
        ("[logs]\nstore = 'loki'\nalloy_version = 'v1.20.1'\n", "HAC-E099", "alloy_version = 'v1.20.1'"),
    ] {
        let text = format!("{VALID_INVENTORY}{tables}");
        let output = TestProject::new(&text).run(&["--json", "validate"]);
        assert_eq!(output.code, i32::from(code == "HAC-E099"), "{}", output.out);
        let problem: Json =
            serde_json::from_str(output.out.lines().find(|line| line.contains(code)).unwrap()).unwrap();
        let line = text.lines().position(|line| line == expected).unwrap() + 1;
        let place = &problem["places"][0];
        assert_eq!((&place["file"], &place["line"]), (&json!("cluster.toml"), &json!(line)), "{problem}");
    }
}
