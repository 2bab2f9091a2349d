//! Generates the JSON Schema of an inventory, which editors use for completion and validation.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::example;
use super::key::{Key, join_path};
use super::schema::Schema;

impl Schema {
    /// Returns the schema in the format of <https://json-schema.org/draft-07/schema>.
    pub fn json_schema(&self) -> Value {
        let mut schema = self.object("");
        schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
        schema["title"] = "hacluster inventory (cluster.toml)".into();
        schema
    }

    fn object(&self, table: &str) -> Value {
        let keys = self.keys(table);
        let properties: Map<String, Value> =
            keys.iter().map(|key| (key.name.to_owned(), self.property(table, key))).collect();
        let required: Vec<&str> = keys.iter().filter(|key| key.required).map(|key| key.name).collect();
        json!({ "type": "object", "additionalProperties": false, "properties": properties, "required": required })
    }

    fn property(&self, table: &str, key: &Key) -> Value {
        let path = join_path(table, key.name);
        let inner = self.is_table(&path).then(|| self.object(&path));
        let mut property = match (inner, key.expects) {
            // A list of tables with one entry may be written as `[name]` instead of `[[name]]`.
            (Some(inner), "a list") => json!({ "anyOf": [inner, { "type": "array", "items": inner }] }),
            (Some(inner), _) => inner,
            (None, _) => value_schema(key, example::value(self, table, key).as_deref()),
        };
        property["description"] = format!("{}; expects {}", key.doc, key.expects).into();
        if let Some(default) = self.default_of(&path).and_then(|text| serde_json::from_str(&text).ok()) {
            property["default"] = default;
        }
        property
    }
}

/// Returns an `enum` if the key's type lists all allowed values, and otherwise the types that the key accepts.
fn value_schema(key: &Key, example: Option<&str>) -> Value {
    let expects = key.expects;
    let parts: Vec<&str> = expects.split('"').collect();
    let is_separator = |text: &&str| matches!(text.trim(), "" | "," | "or" | ", or");
    if parts.len() > 3 && parts.iter().step_by(2).all(is_separator) {
        return json!({ "enum": parts.iter().skip(1).step_by(2).collect::<Vec<_>>() });
    }
    let samples =
        ["1", "0.5", "true"].map(str::to_owned).into_iter().chain(example::first_quoted_value(expects));
    let accepted: Vec<String> = samples.filter(|sample| (key.accepts)(sample)).collect();
    let kinds: BTreeSet<&str> = match expects {
        "a list" => ["array"].into(),
        "a table" => ["object"].into(),
        _ => accepted.iter().map(String::as_str).chain(example).map(json_type).collect(),
    };
    match kinds.len() {
        0 => json!({}),
        1 => json!({ "type": kinds.first() }),
        _ => json!({ "type": kinds }),
    }
}

/// Returns the JSON type of a single value in TOML syntax.
fn json_type(value: &str) -> &'static str {
    match value.chars().next() {
        Some('"') => "string",
        Some('t' | 'f') => "boolean",
        _ if value.contains('.') => "number",
        _ => "integer",
    }
}

#[cfg(test)]
mod tests {
    use crate::inventory::Catalog;

    /// Collects the paths of keys that have no type.
    fn collect_untyped(path: &str, schema: &serde_json::Value, found: &mut Vec<String>) {
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}{name}");
            if ["type", "enum", "anyOf"].iter().all(|word| property[word].is_null()) {
                found.push(path.clone());
            }
            collect_untyped(&format!("{path}."), property, found);
        }
    }

    #[test]
    fn every_key_has_a_type_and_description() {
        let schema = Catalog::built_in().schema().json_schema();
        let mut found = Vec::new();
        collect_untyped("", &schema, &mut found);
        assert_eq!(found, Vec::<String>::new());
        let keys = &schema["properties"]["ssh"]["properties"]["host_keys"];
        assert_eq!(keys["enum"], serde_json::json!(["strict", "accept-new"]));
        assert!(keys["description"].as_str().unwrap().starts_with("\"accept-new\" pins"));
        let ttl = &schema["properties"]["postgres"]["properties"]["ttl"];
        assert_eq!(ttl["type"], serde_json::json!(["integer", "string"]));
        assert_eq!(schema["properties"]["node"]["anyOf"][1]["type"], "array");
    }
}
