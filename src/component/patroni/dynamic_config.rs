//! The `patroni_config` resource kind, which manages Patroni's dynamic configuration through the
//! REST API.
//!
//! The configuration is stored in etcd once the cluster has formed. `postgresql.parameters` is
//! managed as a whole, so undeclared parameters are removed.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::base::problem::{Problem, Problems};
use crate::base::shell::quote;
use crate::base::span::Source;
use crate::component::patroni::dotted::{PARAMETERS, flatten_pair, set_leaf};
use crate::component::patroni::rest::{PATRONI_API, PatroniClient};
use crate::component::postgres::restart_settings::needs_restart;
use crate::facts::services::patroni::PatroniEndpoint;
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{self, ActualState, Change, FieldChange, Fields};
use crate::playbook::resource::rollback::{ChangeDryRun, Repair, UnverifiedChange};
use crate::playbook::resource::{Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::secrets::secret::Secret;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PatroniConfig {
    #[serde(default)]
    pub name: String,
    /// The template that renders the configuration as JSON.
    pub template: String,
    /// The URL of the local REST API, such as `https://127.0.0.1:8008`.
    pub url: String,
    pub ca: String,
    /// The path of the client certificate and key, without the extension.
    pub identity: String,
    pub data: String,
    /// The directory of the PostgreSQL binaries that dry-run a new configuration. If empty, there
    /// is no dry run.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub bin: String,
    #[serde(skip)]
    pub config: Value,
    #[serde(skip)]
    pub passwords: Vec<Secret>,
}

/// The key under which hacluster stores its own data in the configuration. Patroni preserves and
/// ignores it.
pub(crate) const METADATA_KEY: &str = "hacluster";
/// The Patroni settings that affect durability or when a member counts as failed (see Patroni's
/// "Dynamic Configuration Settings"). If such a setting is present but not declared, it was set by
/// hand and is removed.
const SAFETY_SETTINGS: [&str; 6] = [
    "maximum_lag_on_syncnode",
    "member_slots_ttl",
    "primary_stop_timeout",
    "master_stop_timeout",
    "synchronous_mode_strict",
    "synchronous_node_count",
];
/// The list of slots that Patroni does not drop. Entries that hacluster has not declared are kept.
const IGNORE_SLOTS: &str = "ignore_slots";
/// The timeout in seconds for a PATCH request, which makes one write to etcd.
const PATCH_SECONDS: u32 = 10;
/// The seconds that a returning member may take to stream, before strict mode is turned on.
const STANDBY_SECONDS: u32 = 90;

impl PatroniConfig {
    /// The name of the field that holds the `pg_hba.conf` rules.
    pub const RULES: &str = "postgresql.pg_hba";

    /// The name of the field that shows the values replaced by a change that has not yet been
    /// verified on every member.
    pub(crate) const UNVERIFIED_FIELD: &str = "unproved, instead of";

    /// Returns the name, old value and new value of each PostgreSQL parameter in `change`.
    pub fn parameters(change: &Change) -> impl Iterator<Item = (&str, &str, &str)> {
        let is_parameter = |f: &FieldChange| f.name.starts_with(PARAMETERS);
        let fields = change.fields().iter().filter(move |f| is_parameter(f));
        fields.map(|f| (&f.name[PARAMETERS.len()..], f.from.as_str(), f.to.as_str()))
    }

    /// Returns the desired configuration, with null for each setting to remove.
    pub(crate) fn desired_config(&self, change: &Change) -> Value {
        let mut body = self.config.clone();
        let declared = flatten_pair(&self.config, &Value::Null).0;
        let is_removed = |f: &&FieldChange| {
            f.to.is_empty() && !declared.contains_key(&f.name) && f.name != Self::UNVERIFIED_FIELD
        };
        for field in change.fields().iter().filter(is_removed) {
            set_leaf(&mut body, &field.name, Value::Null);
        }
        // Patroni reads a slot without keys as a physical slot, so the whole entry must be removed.
        if let Some(slots) = body.get_mut("slots").and_then(Value::as_object_mut) {
            let removed =
                slots.iter_mut().filter(|(name, _)| self.config["slots"].get(name.as_str()).is_none());
            removed.for_each(|(_, slot)| *slot = Value::Null);
        }
        let ignored = change.fields().iter().find(|field| field.name == IGNORE_SLOTS);
        let present = ignored.map(|field| serde_json::from_str(&field.from).unwrap_or_default());
        if let Some(settings) = body.as_object_mut() {
            settings.remove(IGNORE_SLOTS);
            settings.extend(present.map(|slots| (IGNORE_SLOTS.to_owned(), self.with_ignored_slots(&slots))));
        }
        body
    }

    /// Returns the list `present` with the declared entries of `ignore_slots` that it lacks.
    fn with_ignored_slots(&self, present: &Value) -> Value {
        let present = present.as_array().map_or_default(Vec::as_slice);
        let declared = self.config[IGNORE_SLOTS].as_array().into_iter().flatten();
        present.iter().chain(declared.filter(|entry| !present.contains(entry))).cloned().collect()
    }

    /// Returns the body of the PATCH request. If members may have to restart, it also records the
    /// previous values for a rollback.
    fn patch_body(&self, change: &Change) -> Value {
        let mut body = self.desired_config(change);
        if self.pending_restart_timeout(change).is_some() {
            Self::add_previous_values(&mut body, change);
        }
        body
    }

    /// Returns a script that fails if `change` turns strict mode on while no standby streams.
    fn standby_guard(&self, change: &Change) -> String {
        let is_strict = |field: &FieldChange| field.name == "synchronous_mode_strict" && field.to == "true";
        if !change.fields().iter().any(is_strict) {
            return String::new();
        }
        format!(
            "{PATRONI_API}\npatroni_has_standby {STANDBY_SECONDS} {} {} || {{\n\
             echo 'no standby streams, so strict mode would block every commit; \
             repair the other members, or delete them from the inventory' >&2\nexit 1\n}}\n",
            quote(&self.ca),
            quote(&self.url)
        )
    }

    fn rest(&self) -> PatroniClient<'_> {
        PatroniClient { url: &self.url, ca: &self.ca, identity: &self.identity, passwords: &self.passwords }
    }

    /// Returns a script that patches the configuration and waits until the running members have
    /// applied it. The script leaves the members' API URLs in `$members`.
    pub(crate) fn patch_and_wait_script(&self, body: &Value, seconds: u64) -> String {
        let (ca, url, send) = (quote(&self.ca), quote(&self.url), self.patch_command(body));
        format!(
            "{PATRONI_API}\nmembers=$(patroni_members {ca} {url})\n\
             # shellcheck disable=SC2086\nbefore=$(patroni_owing {ca} $members)\n\
             {send}\n# shellcheck disable=SC2086\npatroni_taken {seconds} {ca} \"$before\" $members"
        )
    }

    /// Returns the seconds needed for two Patroni loops and a reload.
    pub(crate) fn propagation_seconds(&self) -> u64 {
        2 * self.config["loop_wait"].as_u64().unwrap_or(10) + 10
    }

    /// Returns the command that patches the configuration with `body`.
    pub(crate) fn patch_command(&self, body: &Value) -> String {
        format!(
            "{} >/dev/null",
            self.rest().request_command("PATCH", "/config", &body.to_string(), PATCH_SECONDS)
        )
    }

    /// Returns how many seconds to wait for members to report a pending restart, or `None` if the
    /// change cannot require one.
    pub(crate) fn pending_restart_timeout(&self, change: &Change) -> Option<u64> {
        let restart_flags: Vec<Option<bool>> =
            Self::parameters(change).map(|(name, _, _)| needs_restart(name)).collect();
        let loop_wait = self.config["loop_wait"].as_u64().unwrap_or(10);
        match (restart_flags.contains(&Some(true)), restart_flags.contains(&None)) {
            (true, _) => Some(self.propagation_seconds()),
            // A parameter of an unknown extension may not need a restart. No member then reports
            // one and the whole timeout elapses, so the timeout is shorter.
            (false, true) => Some(loop_wait + 3),
            (false, false) => None,
        }
    }
}

impl ResourceKind for PatroniConfig {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn set_step_name(&mut self, step: &str) {
        step.clone_into(&mut self.name);
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.ca, &self.data]
    }

    fn add_needs(&self, needs: &mut Needs) {
        let endpoint =
            PatroniEndpoint { url: self.url.clone(), ca: self.ca.clone(), data: self.data.clone() };
        needs.services.patroni = Some(endpoint);
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(flatten_pair(&self.config, &Value::Null).0)
    }

    fn actual_state(&self, _host: &Facts, cluster: &View) -> ActualState {
        let Some(config) = &cluster.services.patroni.config else {
            return ActualState::Deferred("Patroni is not responding yet".to_owned());
        };
        let mut have = flatten_pair(&self.config, config).1;
        if self.with_ignored_slots(&config[IGNORE_SLOTS]) == config[IGNORE_SLOTS] {
            have.entry(IGNORE_SLOTS.to_owned())
                .and_modify(|text| *text = self.config[IGNORE_SLOTS].to_string());
        }
        let has_parameters = !self.config["postgresql"]["parameters"].is_null();
        let is_managed = |name: &str| {
            SAFETY_SETTINGS.contains(&name)
                || is_in_managed_slot(config, name)
                || (has_parameters && name.starts_with(PARAMETERS))
        };
        for (name, value) in
            flatten_pair(config, &Value::Null).0.into_iter().filter(|(name, _)| is_managed(name))
        {
            have.entry(name).or_insert(value);
        }
        have.extend(
            Self::describe_unverified(cluster).map(|summary| (Self::UNVERIFIED_FIELD.to_owned(), summary)),
        );
        ActualState::Fields(have)
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        change::compare_exact(self.desired_state().unwrap_or_default(), self.actual_state(host, cluster))
    }

    /// Returns a script that patches the configuration and waits until every member has applied it,
    /// because only then are pending restarts known. If no restart is pending, the script marks the
    /// change as verified.
    fn apply_script(&self, change: &Change) -> Script {
        let guard = self.standby_guard(change);
        let Some(seconds) = self.pending_restart_timeout(change) else {
            return Script::new(guard + &self.patch_command(&self.patch_body(change)));
        };
        let (ca, mark_verified) = (quote(&self.ca), self.patch_command(&Self::verified_patch()));
        Script::new(format!(
            "{guard}{}\n# shellcheck disable=SC2086\npatroni_owes {ca} $members || ({mark_verified})",
            self.patch_and_wait_script(&self.patch_body(change), seconds)
        ))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let text = resolver.template(&self.template)?;
        self.config = serde_json::from_str(&text)
            .map_err(|error| invalid_json_problem(&self.template, text, &error))?;
        self.passwords =
            resolver.secrets().map_or_default(|secrets| secrets.current_and_previous("patroni.rest"));
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        vec![&self.template]
    }

    fn change_dry_run(&self, change: &Change) -> Option<ChangeDryRun> {
        self.config_dry_run(change)
    }

    fn unverified_change(&self, cluster: &View) -> Option<UnverifiedChange> {
        self.unverified_config(cluster)
    }

    fn repair(&self, change: &Change, cluster: &View) -> Option<Repair> {
        self.config_repair(change, cluster)
    }
}

impl Removable for PatroniConfig {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}

/// Returns whether the setting `name` belongs to a replication slot that is dropped once it is no longer
/// declared. Such a slot has the key `managed_by`, which Patroni ignores.
fn is_in_managed_slot(config: &Value, name: &str) -> bool {
    let slot = name.strip_prefix("slots.").and_then(|rest| rest.split_once('.'));
    slot.is_some_and(|(slot, _)| config["slots"][slot]["managed_by"] == METADATA_KEY)
}

/// Returns a problem that points at the JSON error in the rendered template. The text is safe to
/// show: it is stored in etcd and so contains no secrets.
pub(crate) fn invalid_json_problem(template: &str, text: String, error: &serde_json::Error) -> Problems {
    let line_start =
        text.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len).sum::<usize>();
    let offset = (line_start + error.column().saturating_sub(1)).min(text.len());
    let source = Source::new(format!("{template}, rendered"), text);
    Problem::error(&source, "HAC-E080", offset..offset, format!("invalid JSON: {error}"))
        .help("pass every value through the `tojson` filter, and remove any trailing comma")
        .into()
}
