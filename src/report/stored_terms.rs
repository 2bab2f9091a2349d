//! Translates older terms for display. Ledgers, saved plans and JSON fields keep the older terms for
//! compatibility.

use crate::playbook::resource::{EFFECTIVE_SETTINGS_FIELD, FILES_READ_FIELD, FieldChange, PendingAction};

/// The terms in which fields are described.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Terms {
    Stored,
    Displayed,
}

impl Terms {
    pub fn field(self, field: FieldChange) -> FieldChange {
        match self {
            Self::Stored => field,
            Self::Displayed => FieldChange {
                name: display_field_name(&field.name).to_owned(),
                from: display_field_value(&field.from),
                to: display_field_value(&field.to),
            },
        }
    }
}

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
    match PendingAction::from_field(value) {
        Some(action) => format!("pending {action}"),
        None if value == "in force" => "in effect".to_owned(),
        None => value.to_owned(),
    }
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
        let values = ["owes a restart: it was started with a=1", "in force", "in forced mode"]
            .map(display_field_value);
        assert_eq!(values, ["pending restart: it was started with a=1", "in effect", "in forced mode"]);
        assert_eq!(["2 not known", "no answer"].map(display_status_cell), ["2 unknown", "no response"]);
    }
}
