//! Dry-runs a new cluster configuration by test-starting PostgreSQL with it on each member.

use serde_json::Value;

use crate::component::patroni::config::PatroniConfig;
use crate::resource::Script;
use crate::resource::change::Change;
use crate::resource::way_back::Trial;
use crate::shell::quote;

const PATRONI_TRIAL: &str = include_str!("trial.sh");

impl PatroniConfig {
    /// Returns a dry run with all the desired parameters, or `None` if no parameter changes or
    /// `bin` is empty.
    pub(crate) fn trial(&self, change: &Change) -> Option<Trial> {
        let first = Self::parameters(change).next();
        first.filter(|_| !self.bin.is_empty())?;
        let wanted = self.config["postgresql"]["parameters"].as_object().cloned().unwrap_or_default();
        let gone: Vec<String> = Self::parameters(change)
            .filter(|(name, _, to)| to.is_empty() && wanted.get(*name).is_none_or(Value::is_null))
            .map(|(name, ..)| name.replace('.', r"\."))
            .collect();
        let gone = if gone.is_empty() { "^".to_owned() } else { gone.join("|") };
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let wanted = wanted.iter().filter(|(_, value)| !value.is_null());
        let settings: Vec<String> =
            wanted.map(|(name, value)| quote(&format!("{name}={}", text(value)))).collect();
        let settings = [settings, self.loaded()].concat();
        let script = format!(
            "{PATRONI_TRIAL}\npostgres_trial {} {} {} {}",
            quote(&self.bin),
            quote(&self.data),
            quote(&gone),
            settings.join(" ")
        );
        Some(Trial { script: Script::new(script), restarts: self.patience(change).is_some() })
    }

    /// Returns a `shared_preload_libraries` setting that also lists the per-session libraries, so
    /// that the dry run loads them too.
    fn loaded(&self) -> Vec<String> {
        let parameters = &self.config["postgresql"]["parameters"];
        let named = |name: &str| parameters[name].as_str().filter(|names| !names.trim().is_empty());
        let session = named("session_preload_libraries").map(str::to_owned);
        let local = named("local_preload_libraries").map(|names| {
            // PostgreSQL looks for local preload libraries in the `plugins` directory.
            let place = |name: &str| format!("$libdir/plugins/{}", name.trim());
            names.split(',').map(place).collect::<Vec<_>>().join(",")
        });
        if session.is_none() && local.is_none() {
            return Vec::new();
        }
        let shared = named("shared_preload_libraries").map(str::to_owned);
        let all: Vec<String> = [shared, session, local].into_iter().flatten().collect();
        vec![quote(&format!("shared_preload_libraries={}", all.join(",")))]
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::way_back::tests::{change, config};

    #[test]
    fn a_trial_starts_the_server_dry_with_every_library() {
        let differs = change(&[("postgresql.parameters.huge_pages", "on", "")]);
        let parameters = json!({ "shared_preload_libraries": "a", "session_preload_libraries": "b" });
        let trial = config(&parameters).trial(&differs).unwrap();
        assert!(trial.restarts);
        let local = config(&json!({ "local_preload_libraries": "a, b" })).trial(&differs).unwrap();
        assert!(
            local.script.expose().ends_with("'shared_preload_libraries=$libdir/plugins/a,$libdir/plugins/b'")
        );
        let ends = "postgres_trial /bin17 /data huge_pages session_preload_libraries=b shared_preload_libraries=a shared_preload_libraries=a,b";
        assert!(trial.script.expose().ends_with(ends), "{}", trial.script.expose());
        assert_eq!(config(&parameters).trial(&change(&[("ttl", "20", "30")])), None);
    }
}
