//! Checks that node names are unique and not reserved. The name type checks their characters.

use std::collections::BTreeMap;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;

/// The names that a node cannot have, each with the reason.
const RESERVED: &[(&str, &str)] = &[
    ("localhost", "it refers to the local machine"),
    ("all", "it selects every node on the command line"),
    ("any", "playbooks use this name to run a step on any one node"),
    ("first", "playbooks use this name to run a step on the first node"),
    ("leader", "playbooks use this name to run a step on the leader"),
    ("cluster", "the ids of cluster-wide resources start with `cluster/`"),
    ("control", "it refers to the machine that runs hacluster"),
];

/// Returns the name of each node and etcd member, with the path of the key that sets it.
fn names(inventory: &Inventory) -> Vec<(String, String)> {
    let mut names = Vec::new();
    for host in inventory.hosts() {
        let path = format!("{}.name", host.path);
        for member in &host.etcd_members {
            if member.name != host.name {
                names.push((member.name.clone(), path.clone()));
            }
        }
        names.push((host.name, path));
    }
    names
}

pub(crate) fn duplicates(inventory: &Inventory) -> Vec<Problem> {
    let mut seen: BTreeMap<String, String> = BTreeMap::new();
    let mut problems = Vec::new();
    let mut names = names(inventory);
    names.sort_by_key(|(_, path)| inventory.span(path).start);
    for (name, path) in names {
        let Some(first) = seen.insert(name.clone(), path.clone()) else { continue };
        let message = format!("the name \"{name}\" is used twice");
        let problem = inventory.problem("HAC-E032", &path, message).label("used again here");
        problems.push(
            problem.also(inventory.span(&first), "first used here").help("give each node a unique name"),
        );
    }
    problems
}

pub(crate) fn reserved(inventory: &Inventory) -> Vec<Problem> {
    let reason = |name: &str| RESERVED.iter().find(|(reserved, _)| *reserved == name).map(|(_, why)| *why);
    let problem = |(name, path): (String, String)| {
        let why = reason(&name)?;
        let problem =
            inventory.problem("HAC-E033", &path, format!("\"{name}\" cannot be a node name: {why}"));
        Some(problem.help(Hint::replace("write for example", format!("\"{name}-1\""))))
    };
    names(inventory).into_iter().filter_map(problem).collect()
}
