//! Warns if an inventory change reduces the number of host failures that a component tolerates.

use serde_json::json;

use super::state::state_of;
use super::world::World;
use crate::component::sections::LOSSES;
use crate::error::Failure;
use crate::exec::{applied, check_journal_formats};
use crate::inventory::Inventory;
use crate::report::ui::Ui;

/// Prints a warning for each component that tolerates less than it did in the last apply from this
/// machine.
pub(super) fn warn(ui: &Ui, world: &World) -> Result<(), Failure> {
    let state = state_of(&world.file);
    check_journal_formats(&state, world.name())?;
    let Some(text) = applied(&state, world.name()) else { return Ok(()) };
    for (title, now, before) in lowered(&world.inventory, &text) {
        ui.json(&json!({ "type": "survives_less", "component": title, "now": now, "before": before }))?;
        let (now, before) = (words(&now), words(&before));
        ui.note(&format!(
            "The fault tolerance of {title} will decrease: it will survive the loss of {now} (previously {before})."
        ));
    }
    Ok(())
}

/// Returns each component that tolerates less than with the inventory text `before`, with the
/// losses that it tolerates now and tolerated before.
fn lowered(now: &Inventory, before: &str) -> Vec<(&'static str, Vec<String>, Vec<String>)> {
    let changed = before != now.source().text;
    let before = changed.then(|| now.edited(before).ok()).flatten();
    let pairs = before.iter().flat_map(|before| LOSSES.iter().map(|of| of(now).zip(of(before))));
    let less = pairs.flatten().filter(|(now, before)| now.votes.survive_less_than(&before.votes));
    less.map(|(now, before)| (now.title, now.votes.tolerated(), before.votes.tolerated())).collect()
}

fn words(tolerated: &[String]) -> String {
    if tolerated.is_empty() { "no node".to_owned() } else { tolerated.join(", or ") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::parse;

    const LAB: &str = include_str!("../../inventories/lab.toml");

    #[test]
    fn a_vote_less_is_told() {
        let fewer = LAB.replace("etcd_members = 2", "etcd_members = 0");
        let now = parse("cluster.toml", fewer.as_bytes()).unwrap();
        let own = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let less = ("PostgreSQL", own(&["any 1 node"]), own(&["any 2 nodes", "nas"]));
        assert_eq!(lowered(&now, LAB), [less]);
        assert_eq!(lowered(&now, &fewer), []);
        assert_eq!(lowered(&parse("cluster.toml", LAB.as_bytes()).unwrap(), &fewer), [], "more is no loss");
    }
}
