//! Owns what `explain` says of a table or key of an inventory. Must not know what any of
//! them does.

use std::sync::Arc;

use minijinja::value::{Serde, Value};
use serde_json::json;

use super::beside;
use super::unlock::Vault;
use super::world::World;
use crate::alias::deprecation_message;
use crate::cli::Globals;
use crate::error::{Exit, Failure, Reason};
use crate::inventory::{Catalog, Key, Schema, nearest};
use crate::report::ui::Ui;
use crate::span::Place;

pub(super) fn explain(ui: &Ui, globals: &Globals, word: &str) -> Result<Exit, Failure> {
    let catalog = beside::read(globals)?.1;
    let (schema, word) = (catalog.schema(), &*current_key(ui, catalog, word));
    let table = schema.tables().find(|(table, _)| *table == word && !table.is_empty());
    let one = || {
        let (table, name) = word.rsplit_once('.').unwrap_or(("", word));
        schema.keys(table).iter().find(|key| key.name == name).map(|key| (table, key))
    };
    let found: Vec<(&str, &Key)> = match table {
        Some((table, keys)) => keys.iter().map(|key| (table, key)).collect(),
        None => one().into_iter().collect(),
    };
    if found.is_empty() {
        return Err(unknown(schema, word));
    }
    if table.is_some() {
        ui.say(&format!("{}\n\n", schema.bracketed(word)))?;
    }
    for (table, key) in found {
        let path = path(table, key);
        let default = schema.default_of(&path);
        ui.json(&json!({ "type": "key", "key": path, "rule": key.doc, "needs": key.expects,
            "required": key.required, "default": default }))?;
        let default = match (default, key.required) {
            (Some(default), _) => format!("; {default} where it is left out"),
            (None, true) => "; it must be there".to_owned(),
            (None, false) => String::new(),
        };
        ui.say(&format!("{path}: {}\n  needs {}{default}\n", key.doc, key.expects))?;
    }
    // Whoever asks for keys may have no file yet, or one with faults.
    if table.is_some()
        && let Ok(loaded) = World::load(globals, Vault::Shut)
    {
        by_hand(ui, &loaded, word)?;
    }
    Ok(Exit::Clean)
}

fn current_key(ui: &Ui, catalog: &Catalog, word: &str) -> String {
    let current = catalog.aliases().current_key(word);
    if current != word {
        super::deprecations::print_for_argument(ui, &deprecation_message(word, &current));
    }
    current
}

/// What a component leaves to people, with the values of the file.
fn by_hand(ui: &Ui, world: &World, table: &str) -> Result<(), Failure> {
    let Some(playbook) = world.playbooks.iter().find(|playbook| playbook.name == table) else {
        return Ok(());
    };
    let Some((text, span)) = &playbook.by_hand else { return Ok(()) };
    let place = Place { source: Arc::clone(&playbook.source), span: span.clone() };
    let text = world.renderer.line(text, &place, &Value::from(Serde(world.inventory.context())))?;
    if !text.trim().is_empty() {
        ui.json(&json!({ "type": "by_hand", "table": table, "text": text }))?;
        ui.say(&format!("\n{text}"))?;
    }
    Ok(())
}

pub(super) fn schema(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let schema = beside::read(globals)?.1.schema().json_schema();
    ui.json(&schema)?;
    ui.say(&serde_json::to_string_pretty(&schema).unwrap_or_default())?;
    Ok(Exit::Clean)
}

fn path(table: &str, key: &Key) -> String {
    if table.is_empty() { key.name.to_owned() } else { format!("{table}.{}", key.name) }
}

fn unknown(schema: &Schema, word: &str) -> Failure {
    let keys = schema.tables().flat_map(|(table, keys)| keys.iter().map(move |key| path(table, key)));
    let all: Vec<String> = keys.chain(schema.tables().map(|(table, _)| table.to_owned())).collect();
    let failure = Failure::new(Reason::Usage, format!("an inventory has no table or key `{word}`"));
    match nearest(word, all.iter().map(String::as_str)) {
        Some(near) => failure.hint(format!("did you mean `{near}`?")),
        None => failure.hint(
            "`hacluster explain postgres` lists the keys of [postgres]; `faults` and codes are topics too",
        ),
    }
}
