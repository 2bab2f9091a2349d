//! The `unit` resource: whether a systemd unit is running, enabled or masked, and whether it has a
//! pending restart.

use serde::{Deserialize, Serialize};

use super::change::{self, ActualState, Change, Fields, fields};
use super::package_update::update_restart_reason;
use super::pending_action::{CONFIGURATION, PendingAction, RestartReason, ServiceAction};
use super::unit_change::UnitChange;
use super::unit_state::{OnChange, UnitState};
use super::{LiveQuery, Prerequisite, ResolveError, Resolver, ResourceKind, Script};
use crate::base::shared::Shared;
use crate::base::shell::quote;
use crate::facts::group_member::GroupMember;
use crate::facts::{Check, Fact, Facts, Needs, UnitFact, View};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Unit {
    pub name: String,
    #[serde(default)]
    pub state: Option<UnitState>,
    #[serde(default)]
    pub enabled: Option<bool>,
    #[serde(default)]
    pub masked: bool,
    /// The action that the unit takes when a step notifies it.
    #[serde(default)]
    pub on_change: OnChange,
    /// The files whose change restarts the unit, whatever `on_change` is.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restart_for: Vec<String>,
    /// The files whose change only reloads the unit, whatever `on_change` is.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reload_for: Vec<String>,
    /// The effect of a restart on clients, for the plan's impact section.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_impact: Option<String>,
    /// The effect of a reload on clients, for the plan's impact section.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reload_impact: Option<String>,
    /// A read-only check that must pass after a start, restart or reload.
    #[serde(default)]
    pub healthy: Option<Check>,
    /// The number of seconds within which the health check must pass.
    #[serde(default = "health_timeout", deserialize_with = "crate::base::duration::seconds")]
    pub health_timeout: u32,
    /// The number of seconds for which the unit must stay healthy after a restart or reload.
    /// Otherwise its previous files are restored. The default is 3, and 0 checks only once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::base::duration::optional_seconds")]
    pub min_healthy: Option<u8>,
    /// The packages whose code the unit runs. Updating one of them causes a pending restart, and
    /// their maintainer scripts are kept from restarting the unit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// The queries that read the effective settings of the running service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub live: Vec<LiveQuery>,
    /// The files and directories that the service reads only when it starts or reloads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub config_files: Vec<String>,
    /// The files that hacluster manages on the unit's host.
    #[serde(skip)]
    pub ours: Shared<Vec<String>>,
    /// The unmanaged files that the user allows to be removed, or `all`.
    #[serde(skip)]
    pub adopt: Vec<String>,
    /// The member that the unit runs, if its playbook declares a group.
    #[serde(skip)]
    pub member: Option<Shared<GroupMember>>,
}

fn health_timeout() -> u32 {
    10
}

fn yes_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

impl Unit {
    /// Returns the unit's name with its suffix, which defaults to `.service`.
    pub fn full_name(&self) -> String {
        if self.name.contains('.') { self.name.clone() } else { format!("{}.service", self.name) }
    }

    /// Returns the action that the unit takes if a step that manages `paths` notifies it.
    pub fn action_for(&self, paths: &[&str]) -> OnChange {
        let is_listed = |listed: &[String]| listed.iter().any(|path| paths.contains(&path.as_str()));
        if is_listed(&self.restart_for) {
            OnChange::Restart
        } else if is_listed(&self.reload_for) {
            OnChange::Reload
        } else {
            self.on_change
        }
    }

    /// Returns whether the unit counts as enabled at boot.
    ///
    /// A unit without its own `[Install]` section cannot be enabled or disabled, so it always
    /// matches the desired value. `enabled-runtime` lasts only until the next boot, so it never
    /// matches.
    fn is_enabled(&self, file_state: &str) -> bool {
        match file_state {
            "enabled" => true,
            "static" | "indirect" | "generated" | "transient" | "alias" => self.enabled.unwrap_or(true),
            "enabled-runtime" => self.enabled == Some(false),
            _ => false,
        }
    }

    /// Returns the state that systemd reported for the unit. If systemd reported nothing, the error
    /// holds the state that the resource should report: absent or unreadable.
    pub(super) fn unit_fact<'a>(&self, host: &'a Facts) -> Result<&'a UnitFact, ActualState> {
        let name = self.full_name();
        match host.units.get(&name) {
            None => Err(ActualState::Unreadable(format!("{name} was not probed"))),
            Some(Fact::Unreadable(why)) => Err(ActualState::Unreadable(why.clone())),
            Some(Fact::Absent) => Err(ActualState::Absent),
            Some(Fact::Present(unit)) => Ok(unit),
        }
    }

    /// The name of the field that shows whether the unit runs with the configuration on disk.
    pub const CONFIGURATION: &str = CONFIGURATION;

    fn unit_change<'a>(&'a self, change: &'a Change) -> UnitChange<'a> {
        UnitChange {
            name: self.full_name(),
            state: self.state,
            health_check: self.healthy.as_deref().map(|check| (self.health_timeout, check)),
            min_healthy: self.min_healthy,
            removal_commands: self.override_removal_commands(change),
            change,
        }
    }

    /// Returns the actual value of the `configuration` field: a pending action, or `current`.
    fn describe_configuration(
        &self,
        unit: &UnitFact,
        host: &Facts,
        live: &Fields,
        update_reason: Option<RestartReason<'_>>,
    ) -> String {
        match host.pending_restarts.get(&self.full_name()) {
            _ if update_reason.is_some()
                || (unit.active == "active" && self.has_outdated_start_settings(host)) =>
            {
                ServiceAction::Restart.to_field(update_reason)
            }
            Some(action) => ServiceAction::from_marker(action).to_field(None),
            None if *live != self.desired_live_fields() => {
                self.on_change.action().map_or_else(String::new, |action| action.to_field(None))
            }
            None if unit.need_reload => "unit file changed on disk".to_owned(),
            None => "current".to_owned(),
        }
    }
}

impl ResourceKind for Unit {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.units.insert(self.full_name());
        needs.packages.extend(self.packages.iter().cloned());
        needs.change_times.extend(self.config_files.iter().cloned());
        self.live.iter().for_each(|live| live.add_needs(needs));
        needs.services.declared.extend(self.member.clone().map(|member| (member.group, member)));
    }

    fn leader_transfer_script(&self, _from: &str, to: &str) -> Option<Script> {
        let member = self.member.as_ref()?;
        let (name, address) = member.nodes.iter().find(|(name, _)| name == to)?;
        let command = quote(member.commands.transfer.as_ref()?);
        Some(Script::new(format!("TO_NAME={} TO_ADDRESS={} sh -c {command}", quote(name), quote(address))))
    }

    fn desired_state(&self) -> Option<Fields> {
        let mut want = fields([("masked", yes_no(self.masked))]);
        if let Some(enabled) = self.enabled {
            want.insert("enabled".to_owned(), yes_no(enabled).to_owned());
        }
        if self.masked {
            want.insert("state".to_owned(), "inactive".to_owned());
            return Some(want);
        }
        if let Some(state) = self.state {
            let active = if state == UnitState::Started { "active" } else { "inactive" };
            want.insert("state".to_owned(), active.to_owned());
        }
        if self.state == Some(UnitState::Started) {
            want.insert(Self::CONFIGURATION.to_owned(), "current".to_owned());
            want.extend(self.desired_live_fields());
        }
        Some(want)
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let unit = match self.unit_fact(host) {
            Ok(unit) => unit,
            Err(actual) => return actual,
        };
        let enabled = self.is_enabled(&unit.file_state);
        let state = match unit.active.as_str() {
            "reloading" | "refreshing" => "active",
            "failed" if self.masked || self.state == Some(UnitState::Stopped) => "inactive",
            other => other,
        };
        let running_since = unit.started_at.filter(|_| state == "active");
        let update_reason = update_restart_reason(&self.packages, running_since, host);
        let live = if state == "active" {
            self.actual_live_fields(unit, host)
        } else {
            Ok(self.desired_live_fields())
        };
        let (live, unknown) =
            live.map_or_else(|why| (self.desired_live_fields(), Some(why)), |live| (live, None));
        let configuration = self.describe_configuration(unit, host, &live, update_reason);
        let mut have = fields([
            ("masked", yes_no(unit.load == "masked")),
            ("enabled", yes_no(enabled)),
            ("state", state),
            (Self::CONFIGURATION, &configuration),
        ]);
        have.extend(live);
        // If the unit is already known to differ, report that difference even if its effective
        // settings could not be read.
        let is_converged = || {
            self.desired_state()
                .is_some_and(|want| want.iter().all(|(name, value)| have.get(name) == Some(value)))
        };
        match unknown.filter(|_| is_converged()) {
            Some(why) => ActualState::Unreadable(why),
            None => ActualState::Fields(have),
        }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let change = change::compare(self.desired_state(), self.actual_state(host, cluster));
        self.override_conflict(&change).map_or(change, Change::Refused)
    }

    fn apply_script(&self, change: &Change) -> Script {
        match change {
            Change::Remove => self.undo_script(),
            _ if self.masked => Script::new(format!("systemctl mask --now {}", quote(&self.full_name()))),
            _ => self.unit_change(change).script(),
        }
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        self.live.iter_mut().try_for_each(|live| live.resolve(resolver))
    }

    /// Ledgers have checks only as shell commands, which every release can read.
    fn removal_fields(&self) -> Option<serde_json::Value> {
        let mut unit =
            Self { healthy: self.healthy.as_ref().map(|check| check.to_string().into()), ..self.clone() };
        for live in &mut unit.live {
            live.unless = None;
        }
        serde_json::to_value(unit).ok()
    }

    fn packages(&self) -> &[String] {
        &self.packages
    }

    fn is_disrupted_by(&self, change: &Change) -> bool {
        let restarts = PendingAction::among(change.fields()).is_some_and(PendingAction::is_restart);
        change.new_value("state") == Some("inactive") || restarts
    }

    fn templates(&self) -> Vec<&str> {
        self.live.iter().filter_map(|live| live.template.as_deref()).collect()
    }

    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        let name = self.full_name();
        let stem = name.split_once('@');
        let template =
            stem.map(|(stem, rest)| format!("{stem}@.{}", rest.rsplit('.').next().unwrap_or("service")));
        let labels = std::iter::once(name).chain(template).flat_map(|name| {
            [
                format!("file:/etc/systemd/system/{name}"),
                format!("file:/etc/systemd/system/{name}.d/hacluster.conf"),
            ]
        });
        labels.map(|label| (label, "the unit file must exist first")).collect()
    }
}
