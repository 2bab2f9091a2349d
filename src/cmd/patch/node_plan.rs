//! The plan for patching one node, as shown before the confirmation.

use serde_json::{Value, json};

use super::node_state::{NodeState, PackageUpdate};
use crate::inventory::Host;
use crate::outage::cluster_health::{ClusterHealth, OutageKind};
use crate::report::plan::tagged_json;
use crate::report::sanitize::sanitize_line;
use crate::report::text::pluralize;

pub(super) struct NodePlan<'a> {
    pub host: &'a Host,
    pub state: NodeState,
    /// The effects that clients will notice, one phrase each.
    effects: Vec<String>,
    /// The reasons why the reboot requires `--allow-downtime`.
    pub downtime: Vec<String>,
}

impl<'a> NodePlan<'a> {
    pub(super) fn new(health: &ClusterHealth<'_>, host: &'a Host, state: NodeState) -> Self {
        if !state.needs_reboot() {
            return Self { host, state, effects: Vec::new(), downtime: Vec::new() };
        }
        let kind = OutageKind::Reboot { allows_downtime: false };
        Self {
            host,
            state,
            effects: health.effects(host, kind),
            downtime: health.downtime_reasons(host, kind),
        }
    }

    pub(super) fn json(&self) -> Value {
        let mut record = tagged_json("patch_plan", &self.state);
        record["host"] = json!(self.host.name);
        record["reboot"] = json!(self.state.needs_reboot());
        record["effects"] = json!(self.effects);
        record["downtime"] = json!(self.downtime);
        record
    }

    pub(super) fn text(&self) -> String {
        let state = &self.state;
        let action = match (state.updates.len(), &state.reboot_reason) {
            (count @ 1.., _) => format!("install {}, then reboot", pluralize(count, "update")),
            (0, Some(reason)) => format!("reboot, because {reason}"),
            _ if state.needs_reboot() => "reboot".to_owned(),
            _ if state.needs_work() => "check its health after the reboot".to_owned(),
            _ => "nothing to do".to_owned(),
        };
        let resumed = if state.progress.is_some() { " (resuming an unfinished run)" } else { "" };
        let describe = |PackageUpdate { name, from, to }: &PackageUpdate| match from {
            Some(from) => format!("~ {name} {from} -> {to}"),
            None => format!("+ {name} {to}"),
        };
        let mut details: Vec<String> = state.updates.iter().map(describe).collect();
        if !state.kept_back.is_empty() {
            details.push(format!("kept back: {}", state.kept_back.join(", ")));
        }
        details.extend(self.effects.iter().cloned());
        details.extend(self.downtime.iter().map(|reason| format!("downtime during the reboot: {reason}")));
        let details: String = details.iter().map(|line| format!("  {}\n", sanitize_line(line))).collect();
        format!("{}: {action}{resumed}\n{details}", self.host.name)
    }
}
