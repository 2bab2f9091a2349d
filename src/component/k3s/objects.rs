//! Computes the changes to Kubernetes objects from the output of a server-side dry run.

use std::collections::BTreeMap;

use serde_json::Value;

use super::manual_edits::without_manual_edits;
use crate::playbook::resource::change::{ActualState, Change, DiffPart, FieldChange, Fields, compare_exact};
use crate::secrets::redact::redact_text;

const FIELD_MANAGER: &str = "hacluster";
/// The fields to omit from a diff: those that the API server maintains, and the annotation of
/// `kubectl apply`, which contains a Secret's entire data.
const IGNORED_FIELDS: [&str; 7] = [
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
type KubernetesObjects = BTreeMap<(String, String), Value>;

/// Parses the output of `hac_manifest_ahead` into one diff per object. If the manifest was never
/// applied, only conflicts with other field managers are reported.
pub(super) fn diff_objects(output: &str) -> Vec<DiffPart> {
    let sections: Vec<&str> = output.splitn(3, "\n=\n").collect();
    let [recorded, live, dry_run] = sections[..] else { return Vec::new() };
    let (is_first_apply, live) = (recorded.trim().is_empty(), parse_objects(live).unwrap_or_default());
    let Some(mut planned) = parse_objects(dry_run) else {
        // Ignore a failed dry run if none of the manifest's objects exists yet. Nothing can be lost then,
        // and the cause may only be that the namespace has not been created.
        let is_all_new = is_first_apply && live.is_empty();
        return if is_all_new { Vec::new() } else { vec![dry_run_failure(dry_run)] };
    };
    hold_replicas(&live, &mut planned);
    let mut parts: Vec<DiffPart> = planned
        .iter()
        .filter_map(|(key, new)| diff_object(key, live.get(key), new, is_first_apply))
        .collect();
    let deleted = recorded.lines().filter_map(|line| {
        let columns: Vec<&str> = line.split('|').collect();
        let [version, kind, namespace, name, ..] = columns[..] else { return None };
        let key = object_key(version, [kind, namespace, name]);
        (!planned.contains_key(&key)).then(|| DiffPart { title: format!("-{}", key.0), fields: Vec::new() })
    });
    parts.extend(deleted);
    parts
}

/// Replaces the default of one replica with the number that `hac_hold_replicas` sets for a newly autoscaled workload.
fn hold_replicas(live: &KubernetesObjects, planned: &mut KubernetesObjects) {
    let targets: Vec<_> = planned
        .iter()
        .filter(|(key, object)| object["kind"] == "HorizontalPodAutoscaler" && !live.contains_key(key))
        .filter_map(|(_, autoscaler)| {
            let (spec, namespace) = (&autoscaler["spec"], autoscaler["metadata"]["namespace"].as_str()?);
            let target = |field: &str| spec["scaleTargetRef"][field].as_str();
            let names = [target("kind")?, namespace, target("name")?];
            let key = object_key(target("apiVersion").unwrap_or("apps/v1"), names);
            let count = live.get(&key)?["spec"]["replicas"].as_u64()?.max(spec["minReplicas"].as_u64()?);
            Some((key, count))
        })
        .collect();
    for (key, count) in targets {
        let replicas = planned.get_mut(&key).and_then(|workload| workload.pointer_mut("/spec/replicas"));
        if let Some(replicas) = replicas.filter(|replicas| **replicas == 1) {
            *replicas = count.into();
        }
    }
}

fn dry_run_failure(output: &str) -> DiffPart {
    let reason = output
        .lines()
        .find(|line| !line.is_empty() && !line.starts_with("Warning: "))
        .unwrap_or("no response");
    DiffPart { title: format!("changes known after apply: {}", redact_text(reason)), fields: Vec::new() }
}

fn object_key(version: &str, names: [&str; 3]) -> (String, String) {
    let names: Vec<&str> = names.into_iter().filter(|name| !name.is_empty()).collect();
    (names.join(" "), version.rsplit_once('/').map_or("", |(group, _)| group).to_owned())
}

/// Parses one object or a list of objects, skipping any kubectl warnings before it.
fn parse_objects(output: &str) -> Option<KubernetesObjects> {
    let start = if output.starts_with('{') { 0 } else { output.find("\n{")? };
    let mut all: Value = serde_json::from_str(&output[start..]).ok()?;
    let items = match all.get_mut("items").map(Value::take) {
        Some(Value::Array(items)) => items,
        _ => vec![all],
    };
    let with_key = |object: Value| {
        let text_at = |path: &str| object.pointer(path).and_then(Value::as_str).unwrap_or_default();
        let names = [text_at("/kind"), text_at("/metadata/namespace"), text_at("/metadata/name")];
        (object_key(text_at("/apiVersion"), names), object)
    };
    Some(items.into_iter().map(with_key).collect())
}

fn diff_object(
    (name, _): &(String, String),
    live: Option<&Value>,
    planned: &Value,
    is_first_apply: bool,
) -> Option<DiffPart> {
    let Some(live) = live else {
        return (!is_first_apply).then(|| DiffPart { title: format!("+{name}"), fields: Vec::new() });
    };
    let mut managers = displaced_managers(live, planned);
    let is_conflict = is_first_apply && !managers.is_empty();
    let (reverted, editors) = without_manual_edits(planned);
    if reverted != *planned {
        managers.extend(editors);
        managers.sort_unstable();
        managers.dedup();
    }
    let title = match &*managers.join(", ") {
        "" if is_first_apply => return None,
        "" => format!("@@ {name} @@"),
        others if is_conflict => format!("@@ {name}: conflict with {others} @@"),
        others => format!("@@ {name}, changed by {others} @@"),
    };
    let fields = changed_fields(live, &reverted);
    (!fields.is_empty()).then_some(DiffPart { title, fields })
}

/// Returns the other field managers that would lose a field because its value changes.
fn displaced_managers<'a>(live: &'a Value, planned: &Value) -> Vec<&'a str> {
    let all = |object: &'a Value| object["metadata"]["managedFields"].as_array().into_iter().flatten();
    let same = |one: &Value, other: &Value| {
        ["manager", "operation", "subresource", "fieldsV1"].iter().all(|key| one[key] == other[key])
    };
    let kept = |one: &Value| {
        planned["metadata"]["managedFields"]
            .as_array()
            .is_some_and(|all| all.iter().any(|other| same(one, other)))
    };
    let mut managers: Vec<&str> =
        all(live).filter(|one| !kept(one)).filter_map(|one| one["manager"].as_str()).collect();
    managers.retain(|manager| *manager != FIELD_MANAGER);
    managers.dedup();
    managers
}

/// Returns the fields that differ. For a Secret, reports that the data changes without showing it.
fn changed_fields(live: &Value, planned: &Value) -> Vec<FieldChange> {
    let [live, new] = [live, planned].map(|object| {
        let mut fields = Fields::new();
        flatten("", object, &mut fields);
        fields.retain(|path, _| !IGNORED_FIELDS.iter().any(|ignored| path.starts_with(ignored)));
        fields
    });
    let Change::Update(mut fields) = compare_exact(new, ActualState::Fields(live)) else { return Vec::new() };
    if planned["kind"] == "Secret" {
        let count = fields.len();
        fields.retain(|field| !field.name.starts_with("data") && !field.name.starts_with("stringData"));
        fields.extend((fields.len() < count).then(|| FieldChange::new("data", "changed")));
    }
    fields
}

/// Collects each leaf value under its dotted path. List items are keyed by their name if they have
/// one, and otherwise by index.
fn flatten(path: &str, value: &Value, fields: &mut Fields) {
    let child_path = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match value {
        Value::Object(parts) if !parts.is_empty() => {
            parts.iter().for_each(|(name, part)| flatten(&child_path(name), part, fields));
        }
        Value::Array(parts) if parts.iter().any(Value::is_object) => {
            for (index, part) in parts.iter().enumerate() {
                let name = part["name"].as_str().map_or_else(|| index.to_string(), str::to_owned);
                flatten(&child_path(&name), part, fields);
            }
        }
        Value::Array(parts) => {
            fields.insert(path.to_owned(), parts.iter().map(text).collect::<Vec<_>>().join("\n"));
        }
        other => {
            fields.insert(path.to_owned(), text(other));
        }
    }
}
