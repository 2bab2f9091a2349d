//! Tests of each kind of alias, using made-up deprecated names.

use serde_json::json;
use toml::de::DeTable;

use super::Scope::{InventoryKey, Kind, Playbook, PlaybookKey, PlaybookValue, Variable};
use super::*;
use crate::base::span::Source;

const OLD_PLAYBOOK: &str = r#"# The shop.
[playbook]
name  = "shop"
title = "a shop"
needs = ["foundation"]            # first

[aliases]
steps."old web" = "web"

[settings]
tls   = { type = "flag", doc = "TLS" }
sites = { type = { each = "flag" }, doc = "sites" }

# The service.
[[task]]
name = "web"
# Slow to start.
service = { name = "web", wait = 30, state = "started" }  # keep

[[task]]
name   = "config"
notify = ["old web"]

[task.service]
wait = 5                          # short
name = "other"
"#;

fn upgrade(text: &str) -> Upgrade {
    let aliases = Aliases::new(&[
        (PlaybookKey, "step.unit.wait", "patience"),
        (Kind, "service", "unit"),
        (PlaybookValue, "settings.*.type=flag", "switch"),
        (Playbook, "foundation", "base"),
    ]);
    let source = Source::new("shop.toml", text);
    upgrade_playbook(DeTable::parse(&source.text).unwrap().get_mut(), &source, &aliases)
}

#[test]
fn a_playbook_is_rewritten_with_its_comments() {
    let old = OLD_PLAYBOOK.replace("task", "step");
    let found = upgrade(&old);
    assert!(found.errors.is_empty());
    let lines =
        found.deprecations.iter().map(|warning| warning.source.line_column(warning.location().span.start).0);
    assert_eq!(lines.collect::<Vec<_>>(), [5, 11, 12, 18, 18, 22]);
    let expected = old
        .replace("service =", "unit =")
        .replace("step.service", "step.unit")
        .replace("wait", "patience")
        .replace("flag", "switch")
        .replace("foundation", "base")
        .replace("[\"old web\"]", "[\"web\"]");
    assert_eq!(replay(&old, &found.rewrites).unwrap(), expected);
    assert!(upgrade(&expected).rewrites.is_empty());
}

#[test]
fn every_header_of_a_list_of_tables_is_renamed() {
    let source = Source::new("shop.toml", OLD_PLAYBOOK);
    let mut document = DeTable::parse(&source.text).unwrap();
    let found = Rewriter::run(document.get_mut(), &source, |rewriter| {
        rewriter.rename_keys("HAC-W125", "task", "step");
    });
    assert!(document.get_ref().contains_key("step"));
    assert_eq!(replay(OLD_PLAYBOOK, &found.rewrites).unwrap(), OLD_PLAYBOOK.replace("task", "step"));
}

#[test]
fn setting_both_names_is_an_error() {
    let found = upgrade("[[step]]\nunit = { wait = 1, patience = 2 }\n");
    assert_eq!(found.errors.iter().map(|error| error.code).collect::<Vec<_>>(), ["HAC-E002"]);
}

#[test]
fn a_removed_key_leaves_its_comments() {
    let remove = |key: &str| {
        let path = vec![Segment::Key("t".into()), Segment::Key(key.into())];
        replay("[t]\n# one\na = 1 # two\nb = 2 # three\n", &[Rewrite { path, action: Action::Remove }])
            .unwrap()
    };
    assert_eq!(remove("a"), "[t]\n# one\n# two\nb = 2 # three\n");
    assert_eq!(remove("b"), "[t]\n# one\na = 1 # two\n# three\n");
}

#[test]
fn templates_read_both_names() {
    let aliases = Aliases::new(&[
        (InventoryKey, "truenas", "nas"),
        (InventoryKey, "nas.ip", "address"),
        (InventoryKey, "app.pods", "replicas"),
        (Variable, "host.number", "host.index"),
    ]);
    let mut context =
        json!({ "nas": { "address": "a" }, "app": [{ "replicas": 2 }], "hosts": [{ "index": 7 }] });
    aliases.add_deprecated_variables(&mut context);
    let old = [&context["truenas"]["ip"], &context["app"][0]["pods"], &context["hosts"][0]["number"]];
    assert_eq!(old, [&json!("a"), &json!(2), &json!(7)]);
    assert_eq!(aliases.current_key("truenas.ip"), "nas.address");
}

#[test]
fn only_expressions_use_variables() {
    let text = "a.b=1 {{ a.b }} {{ x.a.b ~ a.bc ~ 'a.b' }} {% if a.b.c %}\nwhen = \"not a.b\"\n";
    let uses = find_variable_uses(text, &[("a.b".to_owned(), None)]);
    assert_eq!(uses.iter().map(|found| found.span.start).collect::<Vec<_>>(), [9, 49, 70]);
}

#[test]
fn built_in_files_use_no_deprecated_name() {
    let aliases = crate::inventory::Catalog::built_in().aliases();
    let variables: Vec<_> = aliases.variables().map(|(old, new)| (old, Some(new))).collect();
    for (name, source) in crate::base::builtin::playbooks() {
        let found = upgrade_playbook(DeTable::parse(&source.text).unwrap().get_mut(), &source, aliases);
        assert_eq!(
            (found.rewrites, find_variable_uses(&source.text, &variables)),
            (vec![], vec![]),
            "{name}"
        );
    }
    for (name, source) in crate::playbook::render::Renderer::new(None, None).sources() {
        assert_eq!(find_variable_uses(&source.text, &variables), [], "{name}");
    }
}
