//! The `postgres_in_force` resource kind, which ensures that a server runs with exactly the
//! declared settings and access rules.
//!
//! Settings that take effect only at server start are checked against the configuration files,
//! because restarts are a separate step.

mod mend;
mod unasked;
mod value;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::mend::Mend;
use self::unasked::{BY_PATRONI, OF_INITDB, OF_PATRONI};
use self::value::{same, shown, stands};
use crate::component::patroni::config::not_json;
use crate::component::patroni::dotted::text;
use crate::component::postgres::facts::{EVERY, InForce, PostgresServer, SettingFact, SettingLine};
use crate::facts::{Fact, Facts, Needs, View};
use crate::resource::change::{self, Change, Fields, Have};
use crate::resource::{Manage, Removal, ResolveError, Resolver, Retire, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresInForce {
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
const IN_FORCE: &str = "in force";

fn rule_field(rule: &str) -> String {
    format!("{}: {rule}", PostgresInForce::RULES)
}

impl PostgresInForce {
    /// The name of the field that shows whether the access rules are loaded and in order. It is
    /// also the prefix of each rule's own field.
    pub const RULES: &str = "pg_hba.conf";

    pub(crate) fn settings(&self) -> Fields {
        let own = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let mut wanted: Fields = BY_PATRONI.into_iter().map(own).collect();
        for table in [&self.config["cluster"]["postgresql"]["parameters"], &self.config["member"]] {
            let set = table.as_object().into_iter().flatten();
            wanted.extend(set.map(|(name, value)| (name.to_lowercase(), text(value))));
        }
        wanted
    }

    pub(crate) fn rules(&self) -> Vec<String> {
        let rules = self.config["cluster"]["postgresql"]["pg_hba"].as_array().into_iter().flatten();
        rules.map(|rule| text(rule).split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    fn conf(&self) -> String {
        format!("{}/postgresql.conf", self.data)
    }

    /// Returns whether a configuration line is neither declared nor expected from Patroni or
    /// `initdb`.
    fn foreign(&self, line: &SettingLine, told: &InForce, wanted: &Fields) -> bool {
        let Some(name) = line.name.as_deref() else { return true };
        if line.file == self.conf() {
            return !wanted.contains_key(name) && !OF_PATRONI.contains(&name);
        }
        let usual = |s: &SettingFact| Some(SettingFact { value: s.boot.clone()?, ..s.clone() });
        let usual = told.settings.get(name).and_then(usual);
        let value = line.value.as_deref().unwrap_or_default();
        let initdb = OF_INITDB.iter().find(|(other, _)| *other == name);
        let initdb = initdb.is_some_and(|(_, any)| *any || usual.is_some_and(|usual| same(value, &usual)));
        !(initdb && line.file == format!("{}/postgresql.base.conf", self.data))
    }

    /// Returns `wanted` if that value is in effect, and otherwise describes the actual value and
    /// its source.
    fn setting(&self, name: &str, wanted: &str, told: &InForce) -> String {
        let line = told.lines.iter().rfind(|line| line.name.as_deref() == Some(name) && counts(line));
        let own = line.filter(|line| line.file == self.conf());
        let Some(found) = told.settings.get(name) else {
            let written = own.is_some_and(|line| line.value.as_deref() == Some(wanted));
            return if written { wanted.to_owned() } else { "unknown to the server".to_owned() };
        };
        let says = |line: &SettingLine| {
            let value = line.value.clone().unwrap_or_default();
            same(wanted, &SettingFact { value, ..found.clone() })
        };
        // Check only the file if the probe's session hides the value, or if it needs a restart,
        // which is another step.
        let by_file = found.context == "postmaster" || !stands(found);
        let computed = wanted == "-1" && found.kind == "integer";
        let right = by_file || computed || same(wanted, found);
        match line {
            Some(line) if own.is_none() || !says(line) => written(line),
            Some(_) if right => wanted.to_owned(),
            None if right && same(wanted, found) => wanted.to_owned(),
            None if !stands(found) => "in no file".to_owned(),
            _ => in_force(found),
        }
    }

    /// Returns the actual state of all settings and access rules, including undeclared ones.
    fn all(&self, told: &InForce) -> Fields {
        let wanted = self.settings();
        let mut have: Fields =
            wanted.iter().map(|(name, value)| (name.clone(), self.setting(name, value, told))).collect();
        let listed = |name: &str| wanted.contains_key(name) || OF_PATRONI.contains(&name);
        for line in told.lines.iter().filter(|line| counts(line)) {
            if self.foreign(line, told, &wanted) {
                let name = line.name.clone().unwrap_or_else(|| format!("{}:{}", line.file, line.line));
                have.entry(name).or_insert_with(|| written(line));
            }
        }
        // Also report settings that are still loaded but no longer in any file.
        let initdb = |name: &str| OF_INITDB.iter().any(|(other, _)| *other == name);
        let left = |(name, setting): &(&String, &SettingFact)| {
            setting.file.is_some() && setting.context != "postmaster" && !listed(name) && !initdb(name)
        };
        for (name, setting) in told.settings.iter().filter(left) {
            have.entry(name.clone()).or_insert_with(|| in_force(setting));
        }
        have.extend(self.access(told));
        have
    }

    fn access(&self, told: &InForce) -> Fields {
        let wanted = self.rules();
        let valid = |rule: &&str| told.access.iter().any(|a| a.rule == *rule && a.error.is_none());
        let mut have = Fields::new();
        for rule in wanted.iter().map(String::as_str).filter(valid) {
            have.insert(rule_field(rule), IN_FORCE.to_owned());
        }
        for rule in told.access.iter().filter(|a| a.error.is_some() || !wanted.contains(&a.rule)) {
            let wrong = rule.error.as_ref().map(|error| format!(", {error}")).unwrap_or_default();
            have.insert(rule_field(&rule.rule), format!("{}:{}{wrong}", rule.file, rule.line));
        }
        let mut seen = BTreeSet::new();
        let order: Vec<&String> =
            told.access.iter().map(|a| &a.rule).filter(|r| wanted.contains(r) && seen.insert(*r)).collect();
        let sorted = wanted.iter().filter(|rule| seen.contains(rule)).eq(order);
        let state = match (told.access_unread, sorted) {
            (true, _) => "edited after it was loaded",
            (_, false) => "in another order",
            _ => LOADED,
        };
        have.insert(Self::RULES.to_owned(), state.to_owned());
        have
    }
}

const LOADED: &str = "loaded as it stands";

/// Returns whether a line is not overridden by a later one. A line with a pending restart is not
/// applied, but has an error.
fn counts(line: &SettingLine) -> bool {
    line.applied || line.error.is_some()
}

fn written(line: &SettingLine) -> String {
    let wrong = line.error.as_ref().map(|error| format!(", {error}")).unwrap_or_default();
    format!("{} ({}:{}{wrong})", line.value.as_deref().unwrap_or("no value"), line.file, line.line)
}

fn in_force(setting: &SettingFact) -> String {
    match (&setting.file, setting.line) {
        (Some(file), Some(line)) => format!("{} ({file}:{line}, as it was loaded)", shown(setting)),
        _ => format!("{} ({})", shown(setting), setting.source),
    }
}

impl Manage for PostgresInForce {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.data]
    }

    fn is_early(&self, host: &Facts) -> bool {
        host.services.server(&self.server).is_some_and(|facts| facts.in_force == Some(Fact::Absent))
    }

    fn needs(&self, needs: &mut Needs) {
        // The desired settings are unknown until the template is rendered, so query all of them.
        needs.services.postgres(&self.server).in_force.get_or_insert_default().insert(EVERY.to_owned());
    }

    fn want(&self) -> Option<Fields> {
        let mut want = self.settings();
        want.extend(self.rules().iter().map(|rule| (rule_field(rule), IN_FORCE.to_owned())));
        want.insert(Self::RULES.to_owned(), LOADED.to_owned());
        Some(want)
    }

    /// Reports no difference for a stopped server, because it loads its whole configuration when it
    /// starts.
    fn have(&self, host: &Facts, _cluster: &View) -> Have {
        let none = || Have::Fields(self.want().unwrap_or_default());
        match host.services.server(&self.server).and_then(|facts| facts.in_force.as_ref()) {
            None => Have::Unreadable("the effective PostgreSQL settings were not queried".to_owned()),
            Some(Fact::Absent) => none(),
            // The server is starting, stopping or recovering.
            Some(Fact::Unreadable(why)) if why.contains("the database system is ") => none(),
            Some(Fact::Unreadable(why)) => Have::Unreadable(why.clone()),
            Some(Fact::Present(told)) => Have::Fields(self.all(told)),
        }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        change::compare_all(self.want().unwrap_or_default(), self.have(host, cluster))
    }

    fn apply(&self, change: &Change) -> Script {
        let seconds = 2 * self.config["cluster"]["loop_wait"].as_u64().unwrap_or(10) + 5;
        let (settings, rules) = (self.settings(), self.rules());
        let mend =
            Mend { server: &self.server, data: &self.data, unit: &self.unit, settings, rules, seconds };
        Script::new(mend.script(change))
    }

    fn resolve(&mut self, with: &dyn Resolver) -> Result<(), ResolveError> {
        let text = with.template(&self.template)?;
        self.config = serde_json::from_str(&text).map_err(|error| not_json(&self.template, text, &error))?;
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        vec![&self.template]
    }
}

impl Retire for PostgresInForce {
    fn removal(&self) -> Removal {
        Removal::Never
    }
}
