//! Warns if an inventory change reduces the number of host failures that a component tolerates.

use serde_json::json;

use crate::component::registry::sections::LOSSES;
use crate::exec::{check_journal_formats, last_applied_inventory};
use crate::inventory::Inventory;
use crate::project::cluster::Cluster;
use crate::project::state_dir::inventory_state_dir;
use crate::report::error::Failure;
use crate::report::ui::Ui;

/// Prints a warning for each component that tolerates fewer host failures than it did in the last apply from
/// this machine.
pub(crate) fn warn_if_reduced(ui: &Ui, cluster: &Cluster) -> Result<(), Failure> {
    let state = inventory_state_dir(&cluster.file);
    check_journal_formats(&state, cluster.name())?;
    let Some(text) = last_applied_inventory(&state, cluster.name()) else { return Ok(()) };
    for (title, now, before) in reduced_components(&cluster.inventory, &text) {
        ui.json(&json!({ "type": "survives_less", "component": title, "now": now, "before": before }))?;
        let (now, before) = (format_losses(&now), format_losses(&before));
        ui.note(&format!(
            "The fault tolerance of {title} will decrease: it will survive the loss of {now} (previously {before})."
        ));
    }
    Ok(())
}

/// Returns each component that tolerates fewer host failures than with the inventory text `before`. Each
/// entry also lists the failures that are tolerated now and those that were tolerated before.
fn reduced_components(now: &Inventory, before: &str) -> Vec<(&'static str, Vec<String>, Vec<String>)> {
    let changed = before != now.standalone_text();
    let before = changed.then(|| now.edited(before).ok()).flatten();
    let pairs = before.iter().flat_map(|before| LOSSES.iter().map(|of| of(now).zip(of(before))));
    let reduced = pairs.flatten().filter(|(now, before)| now.votes.tolerates_less_than(&before.votes));
    reduced.map(|(now, before)| (now.title, now.votes.tolerated(), before.votes.tolerated())).collect()
}

fn format_losses(tolerated: &[String]) -> String {
    if tolerated.is_empty() { "no node".to_owned() } else { tolerated.join(", or ") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::parse;

    const LAB: &str = include_str!("../../../inventories/lab.toml");

    #[test]
    fn removing_etcd_members_is_reported() {
        let fewer = LAB.replace("etcd_members = 2", "etcd_members = 0");
        let now = parse("cluster.toml", fewer.as_bytes()).unwrap();
        let strings = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let less = ("PostgreSQL", strings(&["any 1 node"]), strings(&["any 2 nodes", "nas"]));
        assert_eq!(reduced_components(&now, LAB), [less]);
        assert_eq!(reduced_components(&now, &fewer), []);
        assert_eq!(
            reduced_components(&parse("cluster.toml", LAB.as_bytes()).unwrap(), &fewer),
            [],
            "a higher tolerance causes no warning"
        );
    }
}
