//! `dr status`: one row for each region.

use serde_json::json;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::component::dr::facts::{MemberState, Role, SlotState};
use crate::component::dr::operations::region::Region;
use crate::component::dr::status::{describe_lag, standby_problem};
use crate::inventory::product::dr::region_slot;
use crate::report::error::{Exit, Failure};
use crate::report::sanitize::sanitize_line;
use crate::report::table::format_table;
use crate::report::ui::Ui;

const HEADINGS: [&str; 7] = ["REGION", "ROLE", "LEADER", "TIMELINE", "WAL", "LAG", "LAST REPLAYED COMMIT"];

pub(super) fn show(ui: &Ui, own: &Region<'_>, others: &[Region<'_>]) -> Result<Exit, Failure> {
    let mut regions: Vec<&Region<'_>> = others.iter().chain([own]).collect();
    regions.sort_by_key(|region| region.name());
    let primary =
        regions.iter().filter_map(|region| region.state.leader_state()).find(|leader| leader.is_writable);
    let mut rows = Vec::new();
    for region in &regions {
        let (state, leader) = (&region.state, region.state.leader_state());
        let slot =
            primary.and_then(|primary| primary.slots.get(&region_slot(&region.workspace.inventory))).copied();
        ui.json(&json!({
            "type": "region", "name": region.name(), "role": state.role.name(), "leader": state.leader,
            "is_streaming": state.is_streaming(), "delay": state.delay(),
            "timeline_id": leader.map(|leader| leader.timeline), "lsn": leader.map(MemberState::position),
            "lag_bytes": slot.and_then(|slot| slot.lag_bytes), "lag_seconds": slot.and_then(|slot| slot.lag_seconds),
            "last_commit": leader.and_then(|leader| leader.last_commit.as_ref()),
        }))?;
        rows.push(row(region, slot));
    }
    let problems = problems(&regions);
    ui.json(&json!({ "type": "regions_summary", "problems": problems }))?;
    ui.print(&format_table(&HEADINGS, &rows))?;
    if problems.is_empty() {
        return Ok(Exit::Clean);
    }
    ui.print(&format!("\n{}\n", problems.join("\n")))?;
    let is_incomplete = regions.iter().any(|region| region.state.role == Role::Unknown);
    Ok(if is_incomplete { Exit::Unreachable } else { Exit::Differs })
}

fn row(region: &Region<'_>, slot: Option<SlotState>) -> Vec<String> {
    let (state, leader) = (&region.state, region.state.leader_state());
    let delay = state.delay().map_or_default(|delay| format!(" (delay {delay})"));
    let cells = [
        Some(region.name().to_owned()),
        Some(format!("{}{delay}", state.role.name())),
        state.leader.clone(),
        leader.map(|leader| leader.timeline.to_string()),
        leader.map(MemberState::position),
        slot.map(describe_lag),
        leader.and_then(|leader| leader.last_commit.clone()),
    ];
    cells.map(|cell| sanitize_line(cell.as_deref().unwrap_or("-"))).into()
}

fn problems(regions: &[&Region<'_>]) -> Vec<String> {
    let overall = match regions.iter().filter(|region| region.state.role == Role::Primary).count() {
        0 => Some("no reachable region accepts writes"),
        1 => None,
        _ => Some(static_message!(
            "split brain: several regions accept writes; run `{HACLUSTER} dr demote` in the former primary region"
        )),
    };
    let problem = |region: &&Region<'_>| match region.state.role {
        Role::Empty => {
            Some(format!("region {} has no database: run {}", region.name(), region.command("apply")))
        }
        Role::Unknown => {
            let causes: Vec<String> = region.connection_errors().collect();
            let cause =
                if causes.is_empty() { "it has no running primary".to_owned() } else { causes.join(", ") };
            Some(format!("the role of region {} is unknown: {cause}", region.name()))
        }
        _ => standby_problem(region.name(), &region.state),
    };
    overall.map(str::to_owned).into_iter().chain(regions.iter().filter_map(problem)).collect()
}
