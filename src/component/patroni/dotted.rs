//! Access to the leaves of Patroni's JSON configuration by dotted name.

use serde_json::Value;

use crate::playbook::resource::Fields;

/// The prefix of the PostgreSQL parameters. hacluster manages this table as a whole and removes
/// undeclared entries.
pub(crate) const PARAMETERS: &str = "postgresql.parameters.";

/// Sets the leaf `name`, creating its parent objects as needed.
pub(crate) fn set_leaf(body: &mut Value, name: &str, value: Value) {
    let path = match name.strip_prefix(PARAMETERS) {
        Some(parameter) => vec!["postgresql", "parameters", parameter],
        None => name.split('.').collect(),
    };
    let mut node = body;
    for key in path {
        if !node.is_object() {
            *node = Value::Object(serde_json::Map::new());
        }
        node = &mut node[key];
    }
    *node = value;
}

/// Flattens the desired configuration `want` into fields by dotted name. Also returns the values
/// that the actual configuration `have` holds under the same names.
pub(crate) fn flatten_pair(want: &Value, have: &Value) -> (Fields, Fields) {
    let mut both = (Fields::new(), Fields::new());
    collect_leaves("", want, Some(have), &mut both);
    both
}

/// Collects the leaves under `prefix`. A list is a single leaf, because Patroni replaces lists as a
/// whole. Null means that the key must be absent, as in Patroni's own merge.
fn collect_leaves(prefix: &str, want: &Value, have: Option<&Value>, both: &mut (Fields, Fields)) {
    if let Value::Object(map) = want {
        for (key, value) in map {
            let name = if prefix.is_empty() { key.clone() } else { format!("{prefix}.{key}") };
            collect_leaves(&name, value, have.and_then(|h| h.get(key)), both);
        }
        return;
    }
    both.0.insert(prefix.to_owned(), leaf_text(want));
    both.1.insert(prefix.to_owned(), have.map_or_default(leaf_text));
}

pub(crate) fn leaf_text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
