//! Removes an orphaned `unit` resource by stopping, disabling or unmasking the unit.

use super::change::{ActualState, fields};
use super::{Removable, RemovalPolicy, RemovalStage, Script, Unit, UnitState};
use crate::base::shell::quote;
use crate::facts::{Facts, View};

impl Unit {
    /// Returns whether any state that the resource requested is still in effect: running, enabled
    /// or masked.
    fn leftover_state(&self, host: &Facts) -> ActualState {
        let unit = match self.unit_fact(host) {
            Ok(unit) => unit,
            Err(have) => return have,
        };
        let is_running =
            self.state == Some(UnitState::Started) && !matches!(&*unit.active, "inactive" | "failed" | "");
        let is_enabled = self.enabled == Some(true) && unit.file_state.starts_with("enabled");
        if is_running || is_enabled || (self.masked && unit.load == "masked") {
            return ActualState::Fields(fields([("state", &unit.active), ("enabled", &unit.file_state)]));
        }
        ActualState::Absent
    }

    pub(super) fn undo_script(&self) -> Script {
        let name = quote(&self.full_name());
        if self.masked {
            return Script::new(format!("systemctl unmask {name}"));
        }
        let mut calls = Vec::new();
        if self.state == Some(UnitState::Started) {
            calls.push(format!("systemctl stop {name}"));
        }
        if self.enabled == Some(true) {
            calls.push(format!("systemctl disable {name}"));
        }
        calls.push(format!("systemctl reset-failed {name} 2>/dev/null || true\nhac_paid {name}"));
        Script::new(calls.join("\n"))
    }
}

impl Removable for Unit {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(if self.masked { RemovalStage::Masks } else { RemovalStage::Services })
    }

    fn state_to_remove(&self, host: &Facts, _cluster: &View) -> Option<ActualState> {
        Some(self.leftover_state(host))
    }
}
