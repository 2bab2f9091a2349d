//! Generates and checks `docs/reference/cluster-toml.md`, which lists every inventory table, key and error code.
//! Also checks that `docs/reference/template-variables.md` is complete.
//!
//! `HACLUSTER_CASES=update cargo test --test integration reference` rewrites the page.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use hacluster::inventory::{self, Catalog, Key, Schema};

const PAGE_HEADER: &str = "# cluster.toml reference

This page is generated from the program. `hacluster explain postgres` prints the same information for one table, and
also works for the tables of your own components. The `[limits]` table has no fixed keys; see
[Parallelism](../concepts/plan-and-apply.md#parallelism).
";

/// Escapes `|`, which would end a Markdown table cell.
fn escape_cell(text: &str) -> String {
    text.replace('|', "\\|")
}

fn render_row(schema: &Schema, table: &str, key: &Key) -> String {
    let path = if table.is_empty() { key.name.to_owned() } else { format!("{table}.{}", key.name) };
    let default = match schema.default_of(&path) {
        Some(default) => format!("`{default}`"),
        None if key.required => "required".to_owned(),
        None => String::new(),
    };
    format!("| `{}` | {} | {} | {default} |\n", key.name, escape_cell(key.doc), escape_cell(&key.full_type()))
}

fn render_page() -> String {
    let schema = Catalog::built_in().schema();
    let mut page = PAGE_HEADER.to_owned();
    for (table, keys) in schema.tables().filter(|(table, _)| !table.is_empty()) {
        let doc = schema.keys("").iter().find(|key| key.name == table).map_or("", |key| key.doc);
        let _ = write!(page, "\n## {}\n", schema.bracketed(table));
        if !doc.is_empty() {
            let _ = writeln!(page, "{}.", capitalize(doc));
        }
        page += "\n| Key | Description | Type | Default |\n|---|---|---|---|\n";
        for key in keys {
            page += &render_row(schema, table, key);
        }
    }
    page += "\n## Codes\n\n| Code | Rule |\n|---|---|\n";
    for (code, rule) in inventory::codes() {
        let _ = writeln!(page, "| {code} | {} |", escape_cell(rule));
    }
    page
}

fn capitalize(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}

/// Asserts that the generated page `docs/NAME` is up to date. With `HACLUSTER_CASES=update`, writes
/// the page first.
pub(crate) fn assert_page_is_current(name: &str, page: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(name);
    if std::env::var("HACLUSTER_CASES").as_deref() == Ok("update") {
        fs::write(&path, page).unwrap();
    }
    let found = fs::read_to_string(&path).unwrap_or_default();
    assert!(found == page, "docs/{name} is out of date; regenerate it with HACLUSTER_CASES=update");
}

#[test]
fn the_reference_page_is_up_to_date() {
    assert_page_is_current("reference/cluster-toml.md", &render_page());
}

#[test]
fn every_shown_default_is_valid_and_every_list_has_an_element_type() {
    let schema = Catalog::built_in().schema();
    for (table, keys) in schema.tables().filter(|(table, _)| !table.is_empty()) {
        for key in keys {
            let path = format!("{table}.{}", key.name);
            assert!(schema.default_of(&path).is_none_or(|default| (key.accepts)(&default)), "{path}");
            assert_ne!(key.full_type(), "a list", "{path}");
        }
    }
    for (path, default) in
        [("redis.enabled", "true"), ("postgres.user.login", "true"), ("k3s.disable", r#"["servicelb"]"#)]
    {
        assert_eq!(schema.default_of(path).as_deref(), Some(default), "{path}");
    }
    assert_eq!(schema.default_of("node.address"), None);
}

#[test]
fn every_template_variable_is_documented() {
    let page = include_str!("../docs/reference/template-variables.md");
    let text = include_str!("../inventories/lab.toml");
    let context = inventory::parse("lab.toml", text.as_bytes()).unwrap().context();
    for (table, variables) in [("computed", &context["computed"]), ("host", &context["hosts"][0])] {
        for key in variables.as_object().unwrap().keys() {
            let name = format!("`{table}.{key}`");
            assert!(page.contains(&name), "template-variables.md does not list {name}");
        }
    }
}

/// A guarantee that names an unknown measurement could never be filled in. The lab suite checks the names of the drills.
#[test]
fn every_promised_measurement_is_taken_by_a_drill() {
    let source: String =
        crate::architecture::rust_files("tests/lab").into_iter().map(|(_, text)| text).collect();
    let promises: toml::Table = include_str!("promises.toml").parse().unwrap();
    let lists =
        promises["promise"].as_array().unwrap().iter().filter_map(|promise| promise.get("measurements"));
    for name in lists.flat_map(|list| list.as_array().unwrap()) {
        assert!(source.contains(&name.to_string()), "no drill measures {name}");
    }
}
