//! Dry-runs a new cluster configuration by test-starting PostgreSQL with it on each member.

use serde_json::Value;

use super::dotted::leaf_text;
use super::dynamic_config::PatroniConfig;
use crate::base::shell::quote;
use crate::inventory::product::postgres::extensions::lists_library;
use crate::inventory::product::postgres::server::PRELOAD;
use crate::playbook::resource::Script;
use crate::playbook::resource::change::Change;
use crate::playbook::resource::rollback::ChangeDryRun;

const DRY_RUN_FUNCTIONS: &str = include_str!("dry_run.sh");
/// The extensions that make ordinary statements fail if their library is not preloaded.
const NEED_THEIR_LIBRARY: [&str; 2] = ["pgaudit", "timescaledb"];

impl PatroniConfig {
    /// Returns a dry run with all the desired parameters, or `None` if no parameter changes or
    /// `bin` is empty.
    pub(crate) fn config_dry_run(&self, change: &Change) -> Option<ChangeDryRun> {
        let first = Self::parameters(change).next();
        first.filter(|_| !self.bin.is_empty())?;
        let wanted = self.config["postgresql"]["parameters"].as_object().cloned().unwrap_or_default();
        let removed: Vec<String> = Self::parameters(change)
            .filter(|(name, _, to)| to.is_empty() && wanted.get(*name).is_none_or(Value::is_null))
            .map(|(name, ..)| name.replace('.', r"\."))
            .collect();
        let removed_pattern = if removed.is_empty() { "^".to_owned() } else { removed.join("|") };
        let wanted = wanted.iter().filter(|(_, value)| !value.is_null());
        let settings: Vec<String> =
            wanted.map(|(name, value)| quote(&format!("{name}={}", leaf_text(value)))).collect();
        let settings = [settings, self.preload_override()].concat();
        let script = format!(
            "{DRY_RUN_FUNCTIONS}\n{}postgres_trial {} {} {} {}",
            self.unload_checks(change).concat(),
            quote(&self.bin),
            quote(&self.data),
            quote(&removed_pattern),
            settings.join(" ")
        );
        Some(ChangeDryRun {
            script: Script::new(script),
            needs_restart: self.pending_restart_timeout(change).is_some(),
        })
    }

    /// Returns commands that fail if `change` unloads a library that a database still needs.
    fn unload_checks(&self, change: &Change) -> Vec<String> {
        let (_, from, to) = Self::parameters(change).find(|(name, ..)| *name == PRELOAD).unwrap_or_default();
        let unloaded =
            NEED_THEIR_LIBRARY.iter().filter(|name| lists_library(from, name) && !lists_library(to, name));
        let (bin, data) = (quote(&self.bin), quote(&self.data));
        unloaded.map(|name| format!("postgres_extension_unused {bin} {data} {name} || exit 1\n")).collect()
    }

    /// Returns a `shared_preload_libraries` setting that also lists the per-session libraries, so
    /// that the dry run loads them too.
    fn preload_override(&self) -> Vec<String> {
        let parameters = &self.config["postgresql"]["parameters"];
        let libraries = |name: &str| parameters[name].as_str().filter(|names| !names.trim().is_empty());
        let session = libraries("session_preload_libraries").map(str::to_owned);
        let local = libraries("local_preload_libraries").map(|names| {
            // PostgreSQL looks for local preload libraries in the `plugins` directory.
            let plugin_path = |name: &str| format!("$libdir/plugins/{}", name.trim());
            names.split(',').map(plugin_path).collect::<Vec<_>>().join(",")
        });
        if session.is_none() && local.is_none() {
            return Vec::new();
        }
        let shared = libraries("shared_preload_libraries").map(str::to_owned);
        let all: Vec<String> = [shared, session, local].into_iter().flatten().collect();
        vec![quote(&format!("shared_preload_libraries={}", all.join(",")))]
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::rollback::tests::{change, config};

    #[test]
    fn the_dry_run_loads_every_preload_library() {
        let parameter_change = change(&[("postgresql.parameters.huge_pages", "on", "")]);
        let parameters = json!({ "shared_preload_libraries": "a", "session_preload_libraries": "b" });
        let dry_run = config(&parameters).config_dry_run(&parameter_change).unwrap();
        assert!(dry_run.needs_restart);
        let local =
            config(&json!({ "local_preload_libraries": "a, b" })).config_dry_run(&parameter_change).unwrap();
        assert!(
            local.script.expose().ends_with("'shared_preload_libraries=$libdir/plugins/a,$libdir/plugins/b'")
        );
        let suffix = "postgres_trial /bin17 /data huge_pages session_preload_libraries=b shared_preload_libraries=a shared_preload_libraries=a,b";
        assert!(dry_run.script.expose().ends_with(suffix), "{}", dry_run.script.expose());
        assert_eq!(config(&parameters).config_dry_run(&change(&[("ttl", "20", "30")])), None);
    }
}
