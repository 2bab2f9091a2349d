//! Rust reads the playbooks' tables and steps by name, and a wrong name would read as empty or false. These tests
//! compare each name in the source with the built-in playbooks.

use std::collections::BTreeSet;

use hacluster::inventory::Catalog;

use super::{non_test_code, sources};

/// Returns each file with the text between `start` and `end`, for every place where a string literal follows `start`.
fn literals(start: &str, end: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for (name, text) in sources().into_iter().filter(|(name, _)| !name.contains("tests")) {
        let code: String = non_test_code(&text).split_whitespace().collect();
        let start = format!("{start}\"");
        let uses = code.split(&start).skip(1);
        found.extend(uses.filter_map(|rest| Some((name.clone(), rest.split_once(end)?.0.to_owned()))));
    }
    assert!(!found.is_empty(), "nothing calls {start}");
    found
}

fn assert_known(starts: &[&str], end: &str, known: &BTreeSet<String>) {
    let all = starts.iter().flat_map(|start| literals(start, end));
    let unknown: Vec<_> =
        all.filter(|(_, name)| !known.contains(name) && !name.starts_with("env.")).collect();
    assert!(unknown.is_empty(), "{unknown:#?}");
}

#[test]
fn every_key_that_is_looked_up_exists() {
    let catalog = Catalog::built_in();
    let keys =
        || catalog.schema().tables().flat_map(|(table, keys)| keys.iter().map(move |key| (table, key.name)));
    let names = keys().map(|(_, key)| key.to_owned()).collect();
    assert_known(&[".text(", ".texts(", ".port(", ".values[", ".path_of("], "\"", &names);
    let paths =
        keys().map(|(table, key)| format!("{table}.{key}").trim_start_matches('.').to_owned()).collect();
    assert_known(&["inventory.setting(", "tables.setting(", ".is_written(", ".location_of("], "\"", &paths);
    let tables = catalog.components().map(|component| component.name.to_owned()).collect();
    assert_known(&[".has_built_in(", ".enabled_tables("], "\"", &tables);
    assert_known(&["host.has(", "_with_role("], "\"", &catalog.roles().map(str::to_owned).collect());
}

#[test]
fn every_step_that_is_looked_up_exists() {
    let (mut playbooks, mut steps) = (BTreeSet::new(), BTreeSet::new());
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/playbooks")).unwrap() {
        let file: toml::Table = std::fs::read_to_string(file.unwrap().path()).unwrap().parse().unwrap();
        let playbook = file["playbook"]["name"].as_str().unwrap();
        let own = file.get("step").and_then(toml::Value::as_array).into_iter().flatten();
        steps.extend(own.map(|step| format!("{playbook}\",\"{}", step["name"].as_str().unwrap())));
        playbooks.insert(playbook.to_owned());
    }
    assert_known(&[".is_step(", ".has_step("], "\")", &steps);
    assert_known(&[".playbook==", ".playbook!="], "\"", &playbooks);
}
