//! The applications that are processes of another application.

use serde_json::Value as Json;

use crate::inventory::reader::Spans;

/// The keys that determine the image, which a process cannot override.
pub(crate) const IMAGE_KEYS: &str =
    "image build dockerfile build_args build_on registry_username registry_password";
/// The keys that a process inherits unless it sets them. Tables are merged.
const INHERITED_KEYS: &str = "database pool local_database redis_database isolated env secrets files volumes \
    ephemeral_volumes volume_backup user entrypoint init hosts cpu cpu_limit memory start_timeout stop_timeout \
    otlp_endpoint cluster_env spread stopped";

/// Gives each process the values of its application, and their locations, so that an error points at the written line.
pub(crate) fn inherit(apps: Option<&mut Json>, spans: &mut Spans) {
    let Some(apps) = apps.and_then(Json::as_array_mut) else { return };
    for index in 0..apps.len() {
        let is_main = |app: &Json| app["part_of"].is_null() && app["name"] == apps[index]["part_of"];
        let Some(main_index) = apps.iter().position(is_main) else { continue };
        let (main, process) = (apps[main_index].clone(), &mut apps[index]);
        let (main_path, path) = (format!("app[{main_index}]."), format!("app[{index}]."));
        let is_written = |spans: &Spans, key: &str| spans.contains_key(&format!("{path}{key}"));
        if !is_written(spans, "worker") && !is_written(spans, "names") {
            process["worker"] = true.into();
        }
        process["enabled"] = (process["enabled"] == true && main["enabled"] == true).into();
        let own = process.clone();
        for key in IMAGE_KEYS.split(' ').chain(INHERITED_KEYS.split(' ')) {
            if let Some(entries) = main[key].as_object() {
                let rivals = if key == "env" || key == "secrets" { ["env", "secrets"] } else { [key; 2] };
                for (name, value) in entries {
                    if rivals.iter().all(|table| own[table].get(name).is_none()) {
                        process[key][name] = value.clone();
                    }
                }
            } else if is_written(spans, key) {
                continue;
            } else if let Some(value) = main.get(key) {
                process[key] = value.clone();
            }
            let inherited = spans.iter().filter_map(|(name, span)| {
                let rest = name.strip_prefix(&main_path)?;
                (rest.split(['.', '[']).next() == Some(key)).then(|| (format!("{path}{rest}"), span.clone()))
            });
            for (name, span) in inherited.collect::<Vec<_>>() {
                spans.entry(name).or_insert(span);
            }
        }
    }
}
