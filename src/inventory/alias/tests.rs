//! Tests of each kind of alias, using made-up deprecated names.

use serde_json::json;
use toml::de::DeTable;

use super::Scope::InventoryKey;
use super::*;
use crate::base::span::Source;

fn rename(text: &str) -> Upgrade {
    let source = Source::new("cluster.toml", text);
    Rewriter::run(DeTable::parse(&source.text).unwrap().get_mut(), &source, |rewriter| {
        rewriter.rename_keys("HAC-W120", "shop.procs", "workers");
    })
}

#[test]
fn a_key_is_renamed_in_every_table_with_its_comments() {
    let old = "[[shop]]\n# Busy.\nprocs = 8  # keep\nname = 'a'\n\n[[shop]]\nprocs = 2\n";
    assert_eq!(replay(old, &rename(old).rewrites).unwrap(), old.replace("procs", "workers"));
}

#[test]
fn setting_both_names_is_an_error() {
    let found = rename("shop = { procs = 1, workers = 2 }\n");
    assert_eq!(found.errors.iter().map(|error| error.code).collect::<Vec<_>>(), ["HAC-E002"]);
}

#[test]
fn templates_read_both_names() {
    let mut context = json!({ "app": [{ "replicas": 2 }] });
    Aliases::new(&[(InventoryKey, "app.pods", "replicas")]).add_deprecated_variables(&mut context);
    assert_eq!(context["app"][0]["pods"], 2);
}

#[test]
fn only_expressions_use_variables() {
    let text = "a.b=1 {{ a.b }} {{ x.a.b ~ a.bc ~ 'a.b' }} {% if a.b.c %}\nwhen = \"not a.b\"\n";
    let uses = Aliases::new(&[(InventoryKey, "a.b", "c")]).variable_uses(text);
    assert_eq!(uses.iter().map(|found| found.span.start).collect::<Vec<_>>(), [9, 49, 70]);
}
