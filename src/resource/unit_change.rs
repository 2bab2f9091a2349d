//! Owns the calls that make a change of a unit true. Must not know how it was found.

use super::change::{Change, Field, owed};
use super::unit_state::State;
use super::{Joint, Script};
use crate::shell::quote;

/// The field that says a unit runs with what is on disk.
pub(super) const CONFIGURATION: &str = "configuration";

/// What differs in a unit that is neither masked nor to go.
pub(super) struct UnitChange<'a> {
    /// As systemd calls it.
    pub name: String,
    pub state: Option<State>,
    /// Seconds that its check may take to pass, and the check.
    pub healthy: Option<(u32, &'a str)>,
    /// Seconds that it must stay well.
    pub min_healthy: Option<u8>,
    /// Calls that remove files of others.
    pub drops: Option<String>,
    pub change: &'a Change,
}

impl UnitChange<'_> {
    pub(super) fn script(&self) -> Script {
        let (name, mut calls) = (quote(&self.name), Vec::new());
        if self.change.to("masked").is_some() {
            calls.push(format!("systemctl unmask {name}"));
        }
        calls.extend(self.drops.clone());
        calls.extend(self.change.to("enabled").map(|enabled| match enabled {
            "yes" => format!("hac_enable {name}"),
            // One call removes only its own kind of link.
            _ => format!("systemctl disable {name}\nsystemctl disable --runtime {name}"),
        }));
        calls.push(format!("hac_reload_units {name}"));
        if self.from("state") == Some("failed") {
            // A unit that failed too often in a row refuses to start.
            calls.push(format!("systemctl reset-failed {name}"));
        }
        calls.extend(self.min_healthy.map(|seconds| format!("hac_min_healthy {seconds}")));
        calls.extend(self.verb().map(|verb| match (verb, self.healthy) {
            ("stop", _) => format!("systemctl stop {name}"),
            (_, None) => format!("hac_act {verb} {name}"),
            (_, Some((seconds, check))) => format!("hac_act {verb} {name} {seconds} {}", quote(check)),
        }));
        Script::new(calls.join("\n"))
    }

    /// Where an inactive unit only starts, and is perhaps enabled.
    pub(super) fn joint(self) -> Option<Joint<'static>> {
        let plain = |field: &Field| match &*field.name {
            "state" => field.from == "inactive",
            "enabled" => field.to == "yes",
            name => name == CONFIGURATION,
        };
        let starts = self.change.to("state") == Some("active") && self.change.fields().iter().all(plain);
        starts.then(|| Joint::Start { unit: self.name, enable: self.change.to("enabled").is_some() })
    }

    /// What systemctl is told.
    fn verb(&self) -> Option<&'static str> {
        match (self.change.to("state"), self.state, self.from(CONFIGURATION).and_then(owed)) {
            (Some("active"), _, None) => Some("start"),
            // One that is still starting does so with what it read before.
            (Some("active"), ..) | (None, Some(State::Started), Some("restart")) => Some("restart"),
            (Some(_), ..) => Some("stop"),
            (None, Some(State::Started), Some("reload")) => Some("reload"),
            _ => None,
        }
    }

    fn from(&self, name: &str) -> Option<&str> {
        self.change.fields().iter().find(|field| field.name == name).map(|field| field.from.as_str())
    }
}
