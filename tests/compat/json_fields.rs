//! Compares `--json` output with the output of an earlier release, field by field.
//!
//! The integration tests and the lab drills share this file.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// The commits of the earlier releases, oldest first. Each has a directory in `tests/compat`.
pub(crate) const RELEASES: [&str; 4] = ["d008000", "112e3be", "9009f3a2", "c5a994d0"];

/// The JSON fields whose type changed between the releases d008000 and 112e3be.
/// `docs/upgrading-from-0.1.md` lists them.
const REDEFINED: [&str; 2] = ["status.patroni_leader", "status.vip"];

/// The JSON types seen at each path, such as `status.members[].host`.
type Fields = BTreeMap<String, BTreeSet<&'static str>>;

/// Returns one line for each field of `sample` that `output` lacks or gives another type.
pub(crate) fn broken_fields(release: &str, sample: &str, output: &str) -> Vec<String> {
    let current = fields(output);
    let is_redefined =
        |path: &str| release == RELEASES[0] && REDEFINED.iter().any(|one| is_within(path, one));
    let mut broken = Vec::new();
    for (path, mut types) in fields(sample) {
        // A field that was null in the sample may hold any value.
        types.remove("null");
        match current.get(&path) {
            _ if is_redefined(&path) => {}
            None => broken.push(format!("{path} is missing")),
            Some(now) if !types.is_subset(now) => broken.push(format!("{path} was {types:?} and is {now:?}")),
            Some(_) => {}
        }
    }
    broken
}

fn is_within(path: &str, field: &str) -> bool {
    path.strip_prefix(field).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

fn fields(lines: &str) -> Fields {
    let mut fields = Fields::new();
    for line in lines.lines() {
        let record = serde_json::from_str(line).unwrap_or_else(|_| Value::from(line));
        collect(record["type"].as_str().unwrap_or("untyped").to_owned(), &record, &mut fields);
    }
    fields
}

fn collect(path: String, value: &Value, fields: &mut Fields) {
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            for item in items {
                collect(format!("{path}[]"), item, fields);
            }
            "array"
        }
        Value::Object(members) => {
            for (name, member) in members {
                collect(format!("{path}.{name}"), member, fields);
            }
            "object"
        }
    };
    fields.entry(path).or_default().insert(kind);
}
