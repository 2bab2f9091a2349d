//! Translates older terms for display. Ledgers, saved plans and JSON fields keep the older terms for
//! compatibility.

use crate::playbook::resource::{EFFECTIVE_SETTINGS_FIELD, FILES_READ_FIELD};

/// The prefix with which stored data marks a pending restart or reload.
const PENDING_PREFIX: &str = "owes a ";

/// Returns the display name of a resource's field.
pub(super) fn display_field_name(name: &str) -> &str {
    match name {
        EFFECTIVE_SETTINGS_FIELD => "effective settings",
        FILES_READ_FIELD => "loaded files",
        "files of others" => "unmanaged overrides",
        "roles with power that nobody declared" => "roles with undeclared privileges",
        other => other,
    }
}

/// Returns the display text of a field's whole value.
pub(super) fn display_field_value(value: &str) -> String {
    match value.strip_prefix(PENDING_PREFIX) {
        Some(action) => format!("pending {action}"),
        None if value == "in force" => "in effect".to_owned(),
        None => value.to_owned(),
    }
}

/// Returns the display text of a drift description, with stored terms such as `owes a restart` translated.
pub(super) fn display_clause(clause: &str) -> String {
    // The terms include surrounding spaces, so that they match only whole words.
    let terms = [
        (" owes a restart", " pending restart"),
        (" owes a reload", " pending reload"),
        (" in force ", " in effect "),
        (" in force, ", " in effect, "),
        (" files of others ", " unmanaged overrides "),
        (" roles with power that nobody declared ", " roles with undeclared privileges "),
    ];
    let translate = |text: String, (stored, shown)| text.replace::<&str>(stored, shown);
    terms.into_iter().fold(format!(" {clause} "), translate).trim().to_owned()
}

/// Returns the display text of a cell of the status table, which may combine several states.
pub(super) fn display_status_cell(cell: &str) -> String {
    cell.replace("not known", "unknown").replace("no answer", "no response")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_stored_terms_are_translated() {
        let values = ["owes a restart: fsync changed", "in force", "in forced mode"].map(display_field_value);
        assert_eq!(values, ["pending restart: fsync changed", "in effect", "in forced mode"]);
        let clauses =
            ["a would change to in force", "b is owes a reload", "login forced"].map(display_clause);
        assert_eq!(clauses, ["a would change to in effect", "b is pending reload", "login forced"]);
        assert_eq!(["2 not known", "no answer"].map(display_status_cell), ["2 unknown", "no response"]);
    }
}
