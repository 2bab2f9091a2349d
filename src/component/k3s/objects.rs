//! Computes the changes to Kubernetes objects from the output of a server-side dry run.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::resource::change::{Change, Field, Fields, Have, Part, compare_all};
use crate::veil::veil;

const OWN: &str = "hacluster";
/// The fields to omit from a diff: those that the API server maintains, and the annotation of
/// `kubectl apply`, which contains a Secret's entire data.
const NOISE: [&str; 7] = [
    "status",
    "metadata.managedFields",
    "metadata.resourceVersion",
    "metadata.generation",
    "metadata.uid",
    "metadata.creationTimestamp",
    "metadata.annotations.kubectl.kubernetes.io/last-applied-configuration",
];

/// Kubernetes objects by display name and API group. The API version is not part of the key,
/// because it does not affect an object's identity.
type Objects = BTreeMap<(String, String), Value>;

/// Parses the output of `hac_manifest_ahead` into one diff per object. If the manifest was never
/// applied, only conflicts with other field managers are reported.
pub(super) fn parts(said: &str) -> Vec<Part> {
    let said: Vec<&str> = said.splitn(3, "\n=\n").collect();
    let [was, live, ahead] = said[..] else { return Vec::new() };
    let (first, live) = (was.trim().is_empty(), objects(live).unwrap_or_default());
    let Some(ahead) = objects(ahead) else {
        // If none of the objects exists yet, nothing can be lost, and the dry run may just lack its
        // namespace.
        let silent = first && live.is_empty();
        return if silent { Vec::new() } else { vec![unforeseen(ahead)] };
    };
    let mut parts: Vec<Part> =
        ahead.iter().filter_map(|(key, new)| part(key, live.get(key), new, first)).collect();
    let gone = was.lines().filter_map(|line| {
        let words: Vec<&str> = line.split('|').collect();
        let [version, kind, space, name, ..] = words[..] else { return None };
        let key = key(version, [kind, space, name]);
        (!ahead.contains_key(&key)).then(|| Part { title: format!("-{}", key.0), fields: Vec::new() })
    });
    parts.extend(gone);
    parts
}

fn unforeseen(said: &str) -> Part {
    let why =
        said.lines().find(|line| !line.is_empty() && !line.starts_with("Warning: ")).unwrap_or("no response");
    Part { title: format!("changes known after apply: {}", veil(why)), fields: Vec::new() }
}

fn key(version: &str, words: [&str; 3]) -> (String, String) {
    let words: Vec<&str> = words.into_iter().filter(|word| !word.is_empty()).collect();
    (words.join(" "), version.rsplit_once('/').map_or("", |(group, _)| group).to_owned())
}

/// Parses one object or a list of objects, skipping any kubectl warnings before it.
fn objects(said: &str) -> Option<Objects> {
    let start = if said.starts_with('{') { 0 } else { said.find("\n{")? };
    let mut all: Value = serde_json::from_str(&said[start..]).ok()?;
    let items = match all.get_mut("items").map(Value::take) {
        Some(Value::Array(items)) => items,
        _ => vec![all],
    };
    let named = |object: Value| {
        let word = |at: &str| object.pointer(at).and_then(Value::as_str).unwrap_or_default();
        let words = [word("/kind"), word("/metadata/namespace"), word("/metadata/name")];
        (key(word("/apiVersion"), words), object)
    };
    Some(items.into_iter().map(named).collect())
}

fn part((name, _): &(String, String), live: Option<&Value>, ahead: &Value, first: bool) -> Option<Part> {
    let Some(live) = live else {
        return (!first).then(|| Part { title: format!("+{name}"), fields: Vec::new() });
    };
    let others = losers(live, ahead).join(", ");
    let title = match &*others {
        "" if first => return None,
        "" => format!("@@ {name} @@"),
        others if first => format!("@@ {name}: conflict with {others} @@"),
        others => format!("@@ {name}, changed by {others} @@"),
    };
    let fields = differences(live, ahead);
    (!fields.is_empty()).then_some(Part { title, fields })
}

/// Returns the other field managers that would lose a field because its value changes.
fn losers<'a>(live: &'a Value, ahead: &Value) -> Vec<&'a str> {
    let all = |object: &'a Value| object["metadata"]["managedFields"].as_array().into_iter().flatten();
    let same = |one: &Value, other: &Value| {
        ["manager", "operation", "subresource", "fieldsV1"].iter().all(|key| one[key] == other[key])
    };
    let kept = |one: &Value| {
        ahead["metadata"]["managedFields"]
            .as_array()
            .is_some_and(|all| all.iter().any(|other| same(one, other)))
    };
    let mut losers: Vec<&str> =
        all(live).filter(|one| !kept(one)).filter_map(|one| one["manager"].as_str()).collect();
    losers.retain(|manager| *manager != OWN);
    losers.dedup();
    losers
}

/// Returns the fields that differ. For a Secret, reports that the data changes without showing it.
fn differences(live: &Value, ahead: &Value) -> Vec<Field> {
    let [live, new] = [live, ahead].map(|object| {
        let mut fields = Fields::new();
        flatten("", object, &mut fields);
        fields.retain(|path, _| !NOISE.iter().any(|noise| path.starts_with(noise)));
        fields
    });
    let Change::Update(mut fields) = compare_all(new, Have::Fields(live)) else { return Vec::new() };
    if ahead["kind"] == "Secret" {
        let count = fields.len();
        fields.retain(|field| !field.name.starts_with("data") && !field.name.starts_with("stringData"));
        fields.extend((fields.len() < count).then(|| Field::new("data", "changed")));
    }
    fields
}

/// Collects each leaf value under its dotted path. List items are keyed by their name if they have
/// one, and otherwise by index.
fn flatten(at: &str, value: &Value, into: &mut Fields) {
    let below = |name: &str| if at.is_empty() { name.to_owned() } else { format!("{at}.{name}") };
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match value {
        Value::Object(parts) if !parts.is_empty() => {
            parts.iter().for_each(|(name, part)| flatten(&below(name), part, into));
        }
        Value::Array(parts) if parts.iter().any(Value::is_object) => {
            for (index, part) in parts.iter().enumerate() {
                let name = part["name"].as_str().map_or_else(|| index.to_string(), str::to_owned);
                flatten(&below(&name), part, into);
            }
        }
        Value::Array(parts) => {
            into.insert(at.to_owned(), parts.iter().map(text).collect::<Vec<_>>().join("\n"));
        }
        other => {
            into.insert(at.to_owned(), text(other));
        }
    }
}
