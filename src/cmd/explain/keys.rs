//! Reference output for the inventory: `explain TABLE`, `explain KEY` and `schema`.

use std::sync::Arc;

use serde_json::json;

use crate::base::span::SourceLocation;
use crate::inventory::alias::deprecation_message;
use crate::inventory::{Catalog, Key, Schema, nearest};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::project::user_files;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Prints the documentation of one inventory key, or of all keys in a table.
pub(crate) fn explain_key_or_table(ui: &Ui, globals: &Globals, topic: &str) -> Result<Exit, Failure> {
    let catalog = user_files::read_playbooks(globals)?.1;
    let (schema, topic) = (catalog.schema(), &*current_key(ui, catalog, topic));
    let table = schema.tables().find(|(table, _)| *table == topic && !table.is_empty());
    let single_key = || {
        let (table, name) = topic.rsplit_once('.').unwrap_or(("", topic));
        schema.keys(table).iter().find(|key| key.name == name).map(|key| (table, key))
    };
    let found: Vec<(&str, &Key)> = match table {
        Some((table, keys)) => keys.iter().map(|key| (table, key)).collect(),
        None if topic.contains('.') => single_key().into_iter().collect(),
        None => {
            let keys = schema.tables().flat_map(|(table, keys)| keys.iter().map(move |key| (table, key)));
            keys.filter(|(_, key)| key.name == topic).collect()
        }
    };
    if found.is_empty() {
        return Err(unknown_topic(schema, topic));
    }
    if table.is_some() {
        ui.print(&format!("{}\n\n", schema.bracketed(topic)))?;
    }
    for (table, key) in found {
        let path = key_path(table, key);
        let default = schema.default_of(&path);
        let value = default.as_deref().and_then(|text| text.parse::<serde_json::Value>().ok());
        ui.json(&json!({ "type": "key", "key": path, "description": key.doc, "expects": key.expects,
            "required": key.required, "default_value": value }))?;
        let default = match (default, key.required) {
            (Some(default), _) => format!("; default: {default}"),
            (None, true) => "; required".to_owned(),
            (None, false) => String::new(),
        };
        ui.print(&format!("{path}: {}\n  expects {}{default}\n", key.doc, key.full_type()))?;
    }
    // The key reference must also work if the inventory is missing or invalid.
    if table.is_some()
        && let Ok(loaded) = Workspace::load(globals, SecretsAccess::Skip)
    {
        print_manual_steps(ui, &loaded, topic)?;
    }
    Ok(Exit::Clean)
}

fn current_key(ui: &Ui, catalog: &Catalog, word: &str) -> String {
    let current = catalog.aliases().current_key(word);
    if current != word {
        crate::workspace::deprecations::print_for_argument(ui, &deprecation_message(word, &current));
    }
    current
}

/// Prints the manual steps of a component, rendered with the inventory's values.
fn print_manual_steps(ui: &Ui, workspace: &Workspace, table: &str) -> Result<(), Failure> {
    let Some(playbook) = workspace.playbooks.iter().find(|playbook| playbook.name == table) else {
        return Ok(());
    };
    let Some(steps) = &playbook.manual_steps else { return Ok(()) };
    let location = SourceLocation { source: Arc::clone(&playbook.source), span: steps.span() };
    let text = workspace.renderer.line(
        steps.get_ref(),
        &location,
        &crate::inventory::template_variables(&workspace.inventory.context()),
    )?;
    if !text.trim().is_empty() {
        ui.json(&json!({ "type": "by_hand", "table": table, "text": text }))?;
        ui.print(&format!("\n{text}"))?;
    }
    Ok(())
}

/// Prints the JSON Schema of the inventory.
pub(crate) fn print_schema(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let schema = user_files::read_playbooks(globals)?.1.schema().json_schema();
    ui.json(&schema)?;
    ui.print(&serde_json::to_string_pretty(&schema).unwrap_or_default())?;
    Ok(Exit::Clean)
}

fn key_path(table: &str, key: &Key) -> String {
    if table.is_empty() { key.name.to_owned() } else { format!("{table}.{}", key.name) }
}

fn unknown_topic(schema: &Schema, topic: &str) -> Failure {
    let keys = schema.tables().flat_map(|(table, keys)| keys.iter().map(move |key| key_path(table, key)));
    let all: Vec<String> = keys.chain(schema.tables().map(|(table, _)| table.to_owned())).collect();
    let failure = Failure::new(Reason::Usage, format!("unknown inventory table or key `{topic}`"));
    match nearest(topic, all.iter().map(String::as_str)) {
        Some(near) => failure.hint(format!("did you mean `{near}`?")),
        None => failure.hint(
            "`hacluster explain postgres` lists the keys of [postgres]; other topics are `faults` and error codes",
        ),
    }
}
