//! The effect of a lost node on Compose projects, for `explain faults`.

use crate::inventory::Inventory;
use crate::inventory::tables::DeclaredTable;
use crate::report::faults::LossOutcome;

fn projects(inventory: &Inventory) -> Vec<DeclaredTable<'_>> {
    inventory.enabled_tables("compose").into_iter().filter(|_| inventory.has_built_in("compose")).collect()
}

pub(crate) fn single_loss(inventory: &Inventory) -> Option<LossOutcome> {
    let description = "a project is down until its node returns, or you move it to its standby".to_owned();
    projects(inventory).first().map(|_| LossOutcome { component: "compose", description })
}

pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    let describe = |project: &DeclaredTable<'_>| {
        let (name, host) = (project.text("name"), project.text("host"));
        match project.values["standby"].as_str().filter(|standby| !lost.contains(standby)) {
            Some(standby) => format!("{name} is down until you restore its last backup on {standby}"),
            None => format!("{name} is down until {host} returns"),
        }
    };
    let projects = projects(inventory);
    let down: Vec<String> =
        projects.iter().filter(|project| lost.contains(&project.text("host"))).map(describe).collect();
    let description = if down.is_empty() { "nothing changes".to_owned() } else { down.join("; ") };
    projects.first().map(|_| LossOutcome { component: "compose", description }).into_iter().collect()
}
