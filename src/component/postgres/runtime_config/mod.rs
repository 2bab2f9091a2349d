//! The `postgres_runtime_config` resource kind, which ensures that a server runs with exactly the
//! declared settings and access rules.
//!
//! Settings that take effect only at server start are checked against the configuration files,
//! because restarts are a separate step.

mod repair;
mod implicit_settings;
mod value;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::implicit_settings::{INITDB_SETTINGS, PATRONI_DEFAULTS, PATRONI_MANAGED};
use self::value::{format_value, is_same_value, reflects_config_files};
use crate::component::patroni::dotted::leaf_text;
use crate::component::patroni::dynamic_config::invalid_json_problem;
use crate::facts::services::postgres::{
    ALL_SETTINGS, PostgresServer, RuntimeConfig, SettingFact, SettingLine,
};
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{self, ActualState, Change, Fields};
use crate::playbook::resource::{Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresRuntimeConfig {
    pub name: String,
    /// The template that renders JSON with two keys: `cluster` is Patroni's dynamic configuration,
    /// and `member` holds the per-member settings.
    pub template: String,
    /// The directory in which Patroni writes `postgresql.conf`.
    pub data: String,
    /// The unit that rewrites `postgresql.conf` when it is reloaded.
    pub unit: String,
    pub server: PostgresServer,
    #[serde(skip)]
    pub config: Value,
}

/// The field value of an access rule that is in effect.
const RULE_IN_EFFECT: &str = "in force";

fn rule_field(rule: &str) -> String {
    format!("{}: {rule}", PostgresRuntimeConfig::RULES)
}

impl PostgresRuntimeConfig {
    /// The name of the field that shows whether the access rules are loaded and in order. It is
    /// also the prefix of each rule's own field.
    pub const RULES: &str = "pg_hba.conf";

    pub(crate) fn settings(&self) -> Fields {
        let to_owned_pair = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let mut wanted: Fields = PATRONI_DEFAULTS.into_iter().map(to_owned_pair).collect();
        for table in [&self.config["cluster"]["postgresql"]["parameters"], &self.config["member"]] {
            let set = table.as_object().into_iter().flatten();
            wanted.extend(set.map(|(name, value)| (name.to_lowercase(), leaf_text(value))));
        }
        wanted
    }

    pub(crate) fn rules(&self) -> Vec<String> {
        let rules = self.config["cluster"]["postgresql"]["pg_hba"].as_array().into_iter().flatten();
        rules.map(|rule| leaf_text(rule).split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    /// Returns whether the member's own configuration sets `name`, and so overrides the cluster's.
    pub(crate) fn is_member_setting(&self, name: &str) -> bool {
        !self.config["member"][name].is_null()
    }

    /// Returns the name, running value and new value of each restart-only setting that changes in the
    /// member's own configuration. `shared` holds the parameters that are now in etcd. An empty value
    /// stands for the default.
    pub(crate) fn member_restart_changes(&self, actual: &RuntimeConfig, shared: &Value) -> Vec<[String; 3]> {
        let (wanted, path) = (self.settings(), self.conf_path());
        let change = |(name, running): (&String, &SettingFact)| {
            let line =
                actual.lines.iter().rfind(|line| line.file == path && line.name.as_ref() == Some(name));
            let written = line.and_then(|line| line.value.clone()).unwrap_or_default();
            let to = wanted.get(name).cloned().unwrap_or_default();
            let is_own = self.is_member_setting(name) || written != leaf_text(&shared[name]);
            let runs_with = |value: &&String| match value.as_str() {
                "" => running.boot.as_ref().is_none_or(|default| *default == running.value),
                value => is_same_value(value, running),
            };
            let from =
                [&to, &written].into_iter().find(runs_with).cloned().unwrap_or_else(|| format_value(running));
            let moves_to_cluster = !self.is_member_setting(name)
                && !self.config["cluster"]["postgresql"]["parameters"][name].is_null();
            (is_own && (written != to || moves_to_cluster)).then(|| [name.clone(), from, to])
        };
        let needs_restart = |(name, setting): &(&String, &SettingFact)| {
            setting.context == "postmaster" && !PATRONI_MANAGED.contains(&name.as_str())
        };
        actual.settings.iter().filter(needs_restart).filter_map(change).collect()
    }

    /// Removes the file and line from each value that comes from the file that Patroni writes.
    pub(crate) fn strip_patroni_locations(&self, actual: &mut Fields) {
        let location = format!(" ({}:", self.conf_path());
        for value in actual.values_mut() {
            if let Some(start) = value.rfind(&location) {
                value.truncate(start);
            }
        }
    }

    fn conf_path(&self) -> String {
        format!("{}/postgresql.conf", self.data)
    }

    /// Returns whether a configuration line is neither declared nor expected from Patroni or
    /// `initdb`.
    fn is_undeclared(&self, line: &SettingLine, actual: &RuntimeConfig, wanted: &Fields) -> bool {
        let Some(name) = line.name.as_deref() else { return true };
        if line.file == self.conf_path() {
            return !wanted.contains_key(name) && !PATRONI_MANAGED.contains(&name);
        }
        let at_boot_value = |s: &SettingFact| Some(SettingFact { value: s.boot.clone()?, ..s.clone() });
        let default_setting = actual.settings.get(name).and_then(at_boot_value);
        let value = line.value.as_deref().unwrap_or_default();
        let initdb = INITDB_SETTINGS.iter().find(|(other, _)| *other == name);
        let is_from_initdb = initdb.is_some_and(|(_, allows_any_value)| {
            *allows_any_value || default_setting.is_some_and(|usual| is_same_value(value, &usual))
        });
        !(is_from_initdb && line.file == format!("{}/postgresql.base.conf", self.data))
    }

    /// Returns `wanted` if that value is in effect, and otherwise describes the actual value and
    /// its source.
    fn describe_setting(&self, name: &str, wanted: &str, actual: &RuntimeConfig) -> String {
        let line =
            actual.lines.iter().rfind(|line| line.name.as_deref() == Some(name) && is_effective_line(line));
        let patroni_line = line.filter(|line| line.file == self.conf_path());
        let Some(found) = actual.settings.get(name) else {
            let is_written = patroni_line.is_some_and(|line| line.value.as_deref() == Some(wanted));
            return if is_written { wanted.to_owned() } else { "unknown to the server".to_owned() };
        };
        let has_wanted_value = |line: &SettingLine| {
            let value = line.value.clone().unwrap_or_default();
            is_same_value(wanted, &SettingFact { value, ..found.clone() })
        };
        // Check only the configuration file in two cases: if the probe's session hides the
        // setting's value, or if the setting needs a restart, which a separate step performs.
        let is_checked_by_file = found.context == "postmaster" || !reflects_config_files(found);
        let is_computed = wanted == "-1" && found.kind == "integer";
        let is_correct = is_checked_by_file || is_computed || is_same_value(wanted, found);
        match line {
            Some(line) if patroni_line.is_none() || !has_wanted_value(line) => describe_line(line),
            Some(_) if is_correct => wanted.to_owned(),
            None if is_correct && is_same_value(wanted, found) => wanted.to_owned(),
            None if !reflects_config_files(found) => "in no file".to_owned(),
            _ => describe_loaded_value(found),
        }
    }

    /// Returns the actual state of all settings and access rules, including undeclared ones.
    fn actual_fields(&self, actual: &RuntimeConfig) -> Fields {
        let wanted = self.settings();
        let mut have: Fields = wanted
            .iter()
            .map(|(name, value)| (name.clone(), self.describe_setting(name, value, actual)))
            .collect();
        let is_expected = |name: &str| wanted.contains_key(name) || PATRONI_MANAGED.contains(&name);
        for line in actual.lines.iter().filter(|line| is_effective_line(line)) {
            if self.is_undeclared(line, actual, &wanted) {
                let name = line.name.clone().unwrap_or_else(|| format!("{}:{}", line.file, line.line));
                have.entry(name).or_insert_with(|| describe_line(line));
            }
        }
        // Also report settings that are still loaded but no longer in any file.
        let is_from_initdb = |name: &str| INITDB_SETTINGS.iter().any(|(other, _)| *other == name);
        let is_leftover = |(name, setting): &(&String, &SettingFact)| {
            setting.file.is_some()
                && setting.context != "postmaster"
                && !is_expected(name)
                && !is_from_initdb(name)
        };
        for (name, setting) in actual.settings.iter().filter(is_leftover) {
            have.entry(name.clone()).or_insert_with(|| describe_loaded_value(setting));
        }
        have.extend(self.access_rule_fields(actual));
        have
    }

    fn access_rule_fields(&self, actual: &RuntimeConfig) -> Fields {
        let wanted = self.rules();
        let is_valid = |rule: &&str| actual.access.iter().any(|a| a.rule == *rule && a.error.is_none());
        let mut have = Fields::new();
        for rule in wanted.iter().map(String::as_str).filter(is_valid) {
            have.insert(rule_field(rule), RULE_IN_EFFECT.to_owned());
        }
        for rule in actual.access.iter().filter(|a| a.error.is_some() || !wanted.contains(&a.rule)) {
            let error_suffix = rule.error.as_ref().map_or_default(|error| format!(", {error}"));
            have.insert(rule_field(&rule.rule), format!("{}:{}{error_suffix}", rule.file, rule.line));
        }
        let mut seen = BTreeSet::new();
        let order: Vec<&String> =
            actual.access.iter().map(|a| &a.rule).filter(|r| wanted.contains(r) && seen.insert(*r)).collect();
        let is_in_order = wanted.iter().filter(|rule| seen.contains(rule)).eq(order);
        let state = match (actual.access_unread, is_in_order) {
            (true, _) => "edited after it was loaded",
            (_, false) => "in another order",
            _ => LOADED,
        };
        have.insert(Self::RULES.to_owned(), state.to_owned());
        have
    }
}

const LOADED: &str = "loaded as it stands";

/// Returns whether a configuration line is the last one to set its parameter. PostgreSQL marks a
/// line that awaits a restart as not applied and gives it an error, but that line still counts.
fn is_effective_line(line: &SettingLine) -> bool {
    line.applied || line.error.is_some()
}

fn describe_line(line: &SettingLine) -> String {
    let error_suffix = line.error.as_ref().map_or_default(|error| format!(", {error}"));
    format!("{} ({}:{}{error_suffix})", line.value.as_deref().unwrap_or("no value"), line.file, line.line)
}

fn describe_loaded_value(setting: &SettingFact) -> String {
    match (&setting.file, setting.line) {
        (Some(file), Some(line)) => format!("{} ({file}:{line}, as it was loaded)", format_value(setting)),
        _ => format!("{} ({})", format_value(setting), setting.source),
    }
}

impl ResourceKind for PostgresRuntimeConfig {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data]
    }

    fn is_waiting_for_server(&self, host: &Facts) -> bool {
        host.services.server(&self.server).is_some_and(|facts| facts.runtime_config == Some(Fact::Absent))
    }

    fn add_needs(&self, needs: &mut Needs) {
        // The desired settings are unknown until the template is rendered, so query all of them.
        needs
            .services
            .postgres(&self.server)
            .runtime_config
            .get_or_insert_default()
            .insert(ALL_SETTINGS.to_owned());
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want = self.settings();
        want.extend(self.rules().iter().map(|rule| (rule_field(rule), RULE_IN_EFFECT.to_owned())));
        want.insert(Self::RULES.to_owned(), LOADED.to_owned());
        Some(want)
    }

    /// Reports no difference for a stopped server, because it loads its whole configuration when it
    /// starts.
    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let unchanged = || ActualState::Fields(self.desired_state().unwrap_or_default());
        match host.services.server(&self.server).and_then(|facts| facts.runtime_config.as_ref()) {
            None => ActualState::Unreadable("the effective PostgreSQL settings were not queried".to_owned()),
            Some(Fact::Absent) => unchanged(),
            // The server is starting, stopping or recovering.
            Some(Fact::Unreadable(reason)) if reason.contains("the database system is ") => unchanged(),
            Some(Fact::Unreadable(reason)) => ActualState::Unreadable(reason.clone()),
            Some(Fact::Present(actual)) => ActualState::Fields(self.actual_fields(actual)),
        }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        change::compare_exact(self.desired_state().unwrap_or_default(), self.actual_state(host, cluster))
    }

    fn apply_script(&self, change: &Change) -> Script {
        Script::new(self.repair_script(change))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let text = resolver.template(&self.template)?;
        self.config = serde_json::from_str(&text)
            .map_err(|error| invalid_json_problem(&self.template, text, &error))?;
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        vec![&self.template]
    }
}

impl Removable for PostgresRuntimeConfig {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}
