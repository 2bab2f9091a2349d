//! Finds the fields that were added to a Kubernetes object with kubectl.
//!
//! Server-side apply leaves such fields in place, so `manifest.sh` removes them separately, and a
//! dry run does not show their removal.

use serde_json::Value;

/// The field managers of manual edits, with an operation if only that operation counts.
///
/// Controllers are not listed, because they add fields as part of their work. Neither are
/// `kubectl create`, `kubectl cordon` and `kubectl rollout restart`, which are not edits.
const MANUAL_MANAGERS: [&str; 8] = [
    "kubectl/Apply",
    "kubectl-annotate",
    "kubectl-client-side-apply",
    "kubectl-edit",
    "kubectl-label",
    "kubectl-patch",
    "kubectl-replace",
    "kubectl-set",
];

/// Returns `object` without the fields that only manual edits manage, and the managers of those
/// edits.
pub(super) fn without_manual_edits(object: &Value) -> (Value, Vec<&str>) {
    let entries = object["metadata"]["managedFields"].as_array().into_iter().flatten();
    let (manual, others): (Vec<&Value>, Vec<&Value>) = entries.partition(|entry| is_manual(entry));
    let kept: Vec<&Value> = others.iter().map(|entry| &entry["fieldsV1"]).collect();
    let mut reverted = object.clone();
    for entry in &manual {
        remove_fields(&mut reverted, &entry["fieldsV1"], &kept);
    }
    (reverted, manual.iter().filter_map(|entry| entry["manager"].as_str()).collect())
}

/// Returns whether an entry of `managedFields` is a manual edit. Scaling uses a subresource, and is
/// not an edit.
fn is_manual(entry: &Value) -> bool {
    let [manager, operation] = ["manager", "operation"].map(|key| entry[key].as_str().unwrap_or_default());
    let with_operation = format!("{manager}/{operation}");
    entry["subresource"].is_null()
        && MANUAL_MANAGERS.iter().any(|known| *known == manager || *known == with_operation)
}

/// Removes from `value` the fields that are in the field set `edited` and in none of the sets `kept`.
fn remove_fields(value: &mut Value, edited: &Value, kept: &[&Value]) {
    for (key, below) in edited.as_object().into_iter().flatten() {
        let kept: Vec<&Value> = kept.iter().filter_map(|set| set.get(key)).collect();
        // The key `.` means that the set contains the field itself, and not only its children.
        let is_edited = below.as_object().is_some_and(|set| set.is_empty() || set.contains_key("."));
        let is_removed = is_edited && kept.is_empty();
        match (&mut *value, key.split_once(':')) {
            (Value::Object(fields), Some(("f", name))) if is_removed => drop(fields.remove(name)),
            (Value::Object(fields), Some(("f", name))) => {
                if let Some(field) = fields.get_mut(name) {
                    remove_fields(field, below, &kept);
                }
            }
            (Value::Array(items), Some(("k" | "v", selector))) => {
                match items.iter().position(|item| is_selected(item, selector)) {
                    Some(index) if is_removed => drop(items.remove(index)),
                    Some(index) => remove_fields(&mut items[index], below, &kept),
                    None => {}
                }
            }
            _ => {}
        }
    }
}

/// Returns whether a list item matches a selector, which is the item or its key fields as JSON.
fn is_selected(item: &Value, selector: &str) -> bool {
    match serde_json::from_str(selector) {
        Ok(Value::Object(keys)) => keys.iter().all(|(key, value)| item[key] == *value),
        other => other.is_ok_and(|value| *item == value),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_script_lists_the_same_managers() {
        let line = format!("\nHAC_MANUAL='{}'\n", MANUAL_MANAGERS.join(" "));
        assert!(include_str!("manifest.sh").contains(&line));
    }

    #[test]
    fn only_fields_that_no_other_manager_has_are_removed() {
        let env = |names: &[&str]| {
            let item = |name: &&str| (format!(r#"k:{{"name":"{name}"}}"#), json!({ ".": {}, "f:name": {} }));
            json!({ "f:spec": { "f:env": names.iter().map(item).collect::<Value>() } })
        };
        let replicas = json!({ "f:spec": { "f:replicas": {} } });
        let object = json!({
            "metadata": { "managedFields": [
                { "manager": "hacluster", "operation": "Apply", "fieldsV1": env(&["PORT"]) },
                { "manager": "kubectl-set", "operation": "Update", "fieldsV1": env(&["PORT", "DEBUG"]) },
                { "manager": "injector", "operation": "Update", "fieldsV1": env(&["PROXY"]) },
                { "manager": "kubectl-patch", "subresource": "scale", "fieldsV1": replicas },
            ] },
            "spec": { "replicas": 5, "env": [{ "name": "PORT" }, { "name": "DEBUG" }, { "name": "PROXY" }] },
        });
        let (reverted, managers) = without_manual_edits(&object);
        assert_eq!(
            reverted["spec"],
            json!({ "replicas": 5, "env": [{ "name": "PORT" }, { "name": "PROXY" }] })
        );
        assert_eq!(managers, ["kubectl-set"]);
    }
}
