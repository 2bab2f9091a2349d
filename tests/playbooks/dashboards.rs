//! Tests of the `[[dashboard]]` table and of the dashboards that it renders.

use std::collections::BTreeSet;

use hacluster::base::builtin;
use hacluster::base::span::Source;
use hacluster::playbook::expand::expand;
use hacluster::playbook::render::Renderer;
use hacluster::{inventory, playbook};
use serde_json::Value;

use super::{Cluster, example_inventory, inventory_with_every_component};

fn rendered_dashboards(cluster: &Cluster) -> Vec<Value> {
    let files = cluster.resources.iter().filter(|resource| resource.step == "dashboards");
    files.map(|file| serde_json::from_str(&cluster.file_text(&file.id)).unwrap()).collect()
}

/// Returns the errors of a playbook with these tables.
fn problems_of(tables: &str) -> String {
    let text = format!("[playbook]\nname = \"shop\"\ntitle = \"a test\"\non = \"base\"\n{tables}");
    let mut files = builtin::playbooks();
    files.insert("shop.toml".to_owned(), Source::new("shop.toml", text));
    let context = example_inventory("lab.toml").context();
    let result = playbook::read(&files).and_then(|all| expand(&all, &context, &Renderer::new(None, None)));
    result.err().map_or_default(|problems| problems.to_string())
}

#[test]
fn panels_fit_the_grid_without_overlapping() {
    let text = inventory_with_every_component();
    let cluster = Cluster::from_inventory(inventory::parse("cluster.toml", text.as_bytes()).unwrap());
    let dashboards = rendered_dashboards(&cluster);
    assert!(dashboards.len() >= 6, "{} dashboards", dashboards.len());
    for dashboard in dashboards {
        let mut cells = BTreeSet::new();
        for panel in dashboard["panels"].as_array().unwrap() {
            let [x, y, w, h] = ["x", "y", "w", "h"].map(|key| panel["gridPos"][key].as_u64().unwrap());
            let mut covered = (x..x + w).flat_map(|column| (y..y + h).map(move |row| (column, row)));
            assert!(x + w <= 24 && covered.all(|cell| cells.insert(cell)), "{panel}");
        }
        let uses_node = dashboard["panels"].to_string().contains("$node");
        assert_eq!(dashboard["templating"]["list"][1]["name"] == "node", uses_node, "{}", dashboard["uid"]);
    }
}

#[test]
fn absent_components_have_no_dashboards_or_panels() {
    let mut tables: toml::Table = example_inventory("lab.toml").source().text.parse().unwrap();
    for name in ["monitoring", "grafana"] {
        tables[name]["enabled"] = true.into();
    }
    let cluster =
        Cluster::from_inventory(inventory::parse("lab.toml", tables.to_string().as_bytes()).unwrap());
    let text = serde_json::to_string(&rendered_dashboards(&cluster)).unwrap();
    assert!(text.contains("redis_up") && text.contains("pg_stat_database"));
    assert!(!text.contains("traefik_") && !text.contains("pgbouncer_"));
}

#[test]
fn invalid_dashboards_are_refused() {
    let panel = "[[dashboard.panel]]\ntitle = \"a\"\nexpr = \"up\"\n";
    let named = |name: &str, rest: &str| format!("[[dashboard]]\nname = \"{name}\"\n{rest}");
    assert_eq!(problems_of(&named("shop", panel)), "");
    let invalid = [
        named("../shop", panel),
        named("shop", ""),
        named("shop", &format!("template = \"a.json\"\n{panel}")),
        named("shop", "template = \"a.json\"\ntitle = \"Shop\"\n"),
        named("shop", &format!("{panel}type = \"pie\"\n")),
        named("shop", panel).repeat(2),
    ];
    insta::assert_snapshot!(invalid.map(|tables| problems_of(&tables)).join("\n"));
}
