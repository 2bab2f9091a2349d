//! The region's role and replication lag in `status`, as its own nodes report them.

use serde_json::{Map, json};

use super::facts::{RegionState, Role, SlotState, probe_script};
use crate::base::printed_command::HACLUSTER;
use crate::facts::Needs;
use crate::inventory::product::dr::{other_regions, region_slot};
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};
use crate::report::size::format_bytes;

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("patroni") && inventory.has_built_in("dr") {
        needs.queries.insert(probe_script(inventory));
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    if !cluster.inventory.has_built_in("dr") {
        return section;
    }
    let state = RegionState::new(cluster.inventory, cluster.facts, &cluster.view.services.patroni);
    section.lines.push(("region", describe_role(&state), LineSeverity::Normal));
    section.findings.problems.extend(standby_problem(&cluster.inventory.cluster.name, &state));
    let mut standbys = Map::new();
    if let Some(primary) = state.leader_state().filter(|leader| leader.is_writable) {
        for (_, region) in other_regions(cluster.inventory) {
            let name = &region.cluster.name;
            let slot = primary.slots.get(&region_slot(region)).copied().unwrap_or_default();
            section.lines.push((
                "standby region",
                format!("{name}, lag {}", describe_lag(slot)),
                LineSeverity::Normal,
            ));
            if !slot.is_streaming {
                section
                    .findings
                    .problems
                    .push(format!("region {name} is not streaming: run `{HACLUSTER} dr status`"));
            }
            standbys.insert(name.to_string(), json!(slot));
        }
    }
    let unreplayed = state.leader_state().map(|leader| leader.unreplayed_bytes);
    let region = json!({ "role": state.role.name(), "unreplayed_bytes": unreplayed, "standbys": standbys });
    section.values.insert("region", region);
    section
}

fn describe_role(state: &RegionState) -> String {
    let leader = state.leader_state().filter(|_| state.role == Role::Standby);
    let details = [
        Some(state.role.name().to_owned()),
        state.delay().map(|delay| format!("delayed by {delay}")),
        leader.map(|leader| format!("{} of WAL to replay", format_bytes(leader.unreplayed_bytes))),
    ];
    details.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// Describes the WAL that a standby region has not received yet, such as `2 kB (0.03 s)`.
pub(crate) fn describe_lag(slot: SlotState) -> String {
    let seconds = slot.lag_seconds.map_or_default(|seconds| format!(" ({seconds:.2} s)"));
    slot.lag_bytes.map_or_else(|| "unknown".to_owned(), |bytes| format_bytes(bytes) + &seconds)
}

pub(crate) fn standby_problem(name: &str, state: &RegionState) -> Option<String> {
    match state.role {
        Role::Fenced => Some(format!(
            "region {name} is fenced: `{HACLUSTER} dr demote` makes it follow the primary region"
        )),
        Role::Standby if !state.is_streaming() => {
            Some(format!("region {name} does not stream from a primary region"))
        }
        _ => None,
    }
}
