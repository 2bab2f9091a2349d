//! Tests of the keys and settings that users bring from other tools.

use hacluster::inventory::{self, Catalog};
use serde_json::{Value as Json, json};

use super::problems;
use crate::cli::{TestProject, VALID_INVENTORY};

#[test]
fn the_hint_names_our_key() {
    for (header, line, expected) in [
        ("[cluster]", "timeZone = 'Europe/Berlin'", "timezone"),
        ("[network]", "iface = 'eth0'", "interface"),
        ("[postgres]", "shared_buffers = '1GB'", "parameters.shared_buffers"),
        ("name = \"node2\"", "ansible_user = 'admin'", "user"),
    ] {
        let text = VALID_INVENTORY.replacen(header, &format!("{header}\n{line}"), 1);
        let result = inventory::parse("cluster.toml", text.as_bytes());
        assert_eq!(problems(&result)[0].help, Some(format!("did you mean `{expected}`?")), "{line}");
    }
}

#[test]
fn every_foreign_name_leads_to_an_existing_key() {
    let schema = Catalog::built_in().schema();
    for line in include_str!("../../src/inventory/foreign_names.tsv").lines() {
        let [tables, key, _] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let is_listed = |table: &str| tables == "*" || tables.split(' ').any(|one| one == table);
        let mut keys = schema.tables().filter(|(table, _)| is_listed(table)).flat_map(|(_, keys)| keys);
        assert!(
            keys.any(|one| one.name == key)
                || (tables == "top" && schema.tables().any(|(table, _)| table == key)),
            "{line}"
        );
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
                [[app]]\nname = 'mail'\nimage = 'a:1'\nhosts = ['node1']\nvolumes = { '/data' = 'spool' }\n";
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
        let place = &problem["locations"][0];
        assert_eq!((&place["file"], &place["line"]), (&json!("cluster.toml"), &json!(line)), "{problem}");
    }
}
