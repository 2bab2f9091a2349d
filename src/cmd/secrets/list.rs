//! `secrets list`: shows the name and use of each secret, but never its value.

use serde_json::json;

use super::LoadedSecrets;
use crate::base::printed_command::HACLUSTER;
use crate::inventory::SecretReference;
use crate::project::external_secrets;
use crate::report::error::Failure;
use crate::report::problems::format_location;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::secrets::{CA_SECRET_NAME, purpose};

struct SecretRow {
    name: String,
    kind: String,
    uses: Vec<String>,
    is_stored: bool,
    /// The source of an external secret.
    source: Option<String>,
}

pub(super) fn run(ui: &Ui, loaded: &LoadedSecrets) -> Result<(), Failure> {
    let rows = rows(loaded);
    for row in &rows {
        ui.json(&json!({
            "type": "secret", "name": row.name, "kind": row.kind, "used": row.uses, "stored": row.is_stored,
            "source": row.source,
        }))?;
    }
    let cells = rows.iter().map(|row| {
        let uses = if row.uses.is_empty() { "unused".to_owned() } else { row.uses.join("; ") };
        let note = match &row.source {
            Some(source) => format!(" (from {source})"),
            None if row.is_stored => String::new(),
            None => " (no value yet)".to_owned(),
        };
        vec![row.name.clone(), row.kind.clone(), format!("{uses}{note}")]
    });
    ui.print(&format_table(&["NAME", "KIND", "USED FOR"], &cells.collect::<Vec<_>>()))?;
    ui.note(&format!("Values are in {}; `{HACLUSTER} secrets get NAME` prints one.", loaded.display_path()));
    Ok(())
}

fn rows(loaded: &LoadedSecrets) -> Vec<SecretRow> {
    let referred = loaded.inventory.secrets_referred();
    let authority = SecretRow {
        name: CA_SECRET_NAME.to_owned(),
        kind: "certificate authority".to_owned(),
        uses: vec![format!("signs every certificate of the cluster{}", ca_rotation_note(loaded))],
        is_stored: true,
        source: None,
    };
    let row = |name: String| {
        let references: Vec<&SecretReference> = referred.iter().filter(|one| one.name == name).collect();
        let kind = references.first().map_or_else(|| "password".to_owned(), |one| one.kind());
        let mut uses: Vec<String> = purpose(&name).map(str::to_owned).into_iter().collect();
        uses.extend(references.iter().map(|one| describe_reference(loaded, one)));
        let kind = if uses.is_empty() { "value".to_owned() } else { kind };
        let source = external_secrets::source_of(&loaded.inventory, &name).map(|source| source.to_string());
        SecretRow { is_stored: loaded.secrets.get(&name).is_some(), source, kind, uses, name }
    };
    [authority].into_iter().chain(loaded.known_names().into_iter().map(row)).collect()
}

fn ca_rotation_note(loaded: &LoadedSecrets) -> &'static str {
    if loaded.secrets.ca_rotation_stage().is_some() { "; rotation in progress" } else { "" }
}

fn describe_reference(loaded: &LoadedSecrets, reference: &SecretReference) -> String {
    let location = loaded
        .inventory
        .location_of(&reference.path)
        .map(|location| format!(" ({})", format_location(&location)));
    format!("{}{}", reference.path, location.unwrap_or_default())
}
