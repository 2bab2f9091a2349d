//! Builds the commands that apply a change to a systemd unit.

use super::Script;
use super::change::Change;
use super::pending_action::{PendingAction, ServiceAction};
use super::unit_state::UnitState;
use crate::base::shell::quote;

/// A change to a unit that is not being masked or removed.
pub(super) struct UnitChange<'a> {
    /// The unit's full name, including its suffix.
    pub name: String,
    pub state: Option<UnitState>,
    /// The timeout of the health check in seconds, and its command.
    pub health_check: Option<(u32, &'a str)>,
    /// The number of seconds for which the unit must stay healthy.
    pub min_healthy: Option<u8>,
    /// The commands that remove unmanaged files.
    pub removal_commands: Option<String>,
    pub change: &'a Change,
}

impl UnitChange<'_> {
    pub(super) fn script(&self) -> Script {
        let (name, mut calls) = (quote(&self.name), Vec::new());
        if self.change.new_value("masked").is_some() {
            calls.push(format!("systemctl unmask {name}"));
        }
        calls.extend(self.removal_commands.clone());
        calls.extend(self.change.new_value("enabled").map(|enabled| match enabled {
            "yes" => format!("hac_enable {name}"),
            // Run `systemctl disable` twice, because one call removes either the persistent or the runtime
            // links, not both.
            _ => format!("systemctl disable {name}\nsystemctl disable --runtime {name}"),
        }));
        calls.push(format!("hac_reload_units {name}"));
        if self.old_value("state") == Some("failed") {
            // Reset the failed state first, because systemd refuses to start a unit that has hit its start
            // limit.
            calls.push(format!("systemctl reset-failed {name}"));
        }
        calls.extend(self.min_healthy.map(|seconds| format!("hac_min_healthy {seconds}")));
        calls.extend(self.systemctl_verb().map(|verb| match (verb, self.health_check) {
            ("stop", _) => format!("systemctl stop {name}\nhac_paid {name}"),
            (_, None) => format!("hac_act {verb} {name}"),
            (_, Some((seconds, check))) => format!("hac_act {verb} {name} {seconds} {}", quote(check)),
        }));
        Script::new(calls.join("\n"))
    }

    /// Returns the systemctl command that the change requires, if any.
    fn systemctl_verb(&self) -> Option<&'static str> {
        match (
            self.change.new_value("state"),
            self.state,
            PendingAction::among(self.change.fields()).map(|pending| pending.action),
        ) {
            (Some("active"), _, None) => Some("start"),
            // A unit that is still starting has already read its old configuration, so it needs a
            // restart.
            (Some("active"), ..) | (None, Some(UnitState::Started), Some(ServiceAction::Restart)) => {
                Some("restart")
            }
            (Some(_), ..) => Some("stop"),
            (None, Some(UnitState::Started), Some(ServiceAction::Reload)) => Some("reload"),
            _ => None,
        }
    }

    fn old_value(&self, name: &str) -> Option<&str> {
        self.change.fields().iter().find(|field| field.name == name).map(|field| field.from.as_str())
    }
}
