//! Generates and checks `docs/reference.md`, which lists every inventory table, key and error code.
//!
//! `HACLUSTER_CASES=update cargo test --test integration reference` rewrites the page.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use hacluster::inventory::{self, Catalog, Key, Schema};

const HEAD: &str = "# Reference

This page is made from the program: `hacluster explain postgres` says the same of one table.
`explain` knows the tables of your own components too.
";

/// Escapes `|`, which would end a Markdown table cell.
fn cell(text: &str) -> String {
    text.replace('|', "\\|")
}

fn row(schema: &Schema, table: &str, key: &Key) -> String {
    let path = if table.is_empty() { key.name.to_owned() } else { format!("{table}.{}", key.name) };
    let default = match schema.default_of(&path) {
        Some(default) => format!("`{default}`"),
        None if key.required => "must be there".to_owned(),
        None => String::new(),
    };
    format!("| `{}` | {} | {} | {default} |\n", key.name, cell(key.doc), cell(key.expects))
}

fn page() -> String {
    let schema = Catalog::built_in().schema();
    let mut page = HEAD.to_owned();
    for (table, keys) in schema.tables().filter(|(table, _)| !table.is_empty()) {
        let doc = schema.keys("").iter().find(|key| key.name == table).map_or("", |key| key.doc);
        let _ = write!(page, "\n## {}\n", schema.bracketed(table));
        if !doc.is_empty() {
            let _ = writeln!(page, "{}.", capital(doc));
        }
        page += "\n| key | what for | takes | default |\n|---|---|---|---|\n";
        for key in keys {
            page += &row(schema, table, key);
        }
    }
    page += "\n## Codes\n\n| code | rule |\n|---|---|\n";
    for (code, rule) in inventory::codes() {
        let _ = writeln!(page, "| {code} | {} |", cell(rule));
    }
    page
}

fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}

/// Asserts that the generated page `docs/NAME` is up to date. With `HACLUSTER_CASES=update`, writes
/// the page first.
pub(crate) fn is_made(name: &str, page: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(name);
    if std::env::var("HACLUSTER_CASES").as_deref() == Ok("update") {
        fs::write(&path, page).unwrap();
    }
    let found = fs::read_to_string(&path).unwrap_or_default();
    assert!(found == page, "docs/{name} is not up to date: HACLUSTER_CASES=update writes it");
}

#[test]
fn the_reference_is_what_the_program_knows() {
    is_made("reference.md", &page());
}
