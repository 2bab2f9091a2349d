//! Removes an orphaned `unit` resource by stopping, disabling or unmasking the unit.

use super::change::{Have, fields};
use super::{Removal, Retire, Script, State, Turn, Unit};
use crate::facts::{Facts, View};
use crate::shell::quote;

impl Unit {
    /// Returns whether any state that the resource requested is still in effect: running, enabled
    /// or masked.
    fn remains(&self, host: &Facts) -> Have {
        let unit = match self.fact(host) {
            Ok(unit) => unit,
            Err(have) => return have,
        };
        let runs = self.state == Some(State::Started) && !matches!(&*unit.active, "inactive" | "failed" | "");
        let starts = self.enabled == Some(true) && unit.file_state.starts_with("enabled");
        if runs || starts || (self.masked && unit.load == "masked") {
            return Have::Fields(fields([("state", &unit.active), ("enabled", &unit.file_state)]));
        }
        Have::Absent
    }

    pub(super) fn undo(&self) -> Script {
        let name = quote(&self.full_name());
        if self.masked {
            return Script::new(format!("systemctl unmask {name}"));
        }
        let mut calls = Vec::new();
        if self.state == Some(State::Started) {
            calls.push(format!("systemctl stop {name}"));
        }
        if self.enabled == Some(true) {
            calls.push(format!("systemctl disable {name}"));
        }
        calls.push(format!("systemctl reset-failed {name} 2>/dev/null || true\nhac_paid {name}"));
        Script::new(calls.join("\n"))
    }
}

impl Retire for Unit {
    fn removal(&self) -> Removal {
        Removal::In(if self.masked { Turn::Masks } else { Turn::Services })
    }

    fn left(&self, host: &Facts, _cluster: &View) -> Option<Have> {
        Some(self.remains(host))
    }
}
