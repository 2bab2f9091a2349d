//! Rules for chains of SSH jump hosts.

use crate::base::problem::Problem;
use crate::inventory::{Host, Inventory, JumpHost};

/// Returns the path of the key that sets the jump hosts of `host`, and the table in which the user can
/// override them for this node.
fn chain_location(inventory: &Inventory, host: &Host) -> (String, String) {
    let own = format!("{}.jump", host.path);
    let table = if host.is_nas { "[truenas]".to_owned() } else { format!("[[node]] {}", host.name) };
    let path = if inventory.is_written(&own) { own } else { "ssh.jump".to_owned() };
    (path, table)
}

fn is_same_endpoint(host: &Host, jump: &JumpHost) -> bool {
    host.ssh_host.eq_ignore_ascii_case(&jump.host) && host.ssh_port == jump.port
}

/// Reports nodes that are their own jump host.
pub(crate) fn through_itself(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for host in inventory.hosts() {
        let Some(index) = host.ssh_jump.iter().position(|jump| is_same_endpoint(&host, jump)) else {
            continue;
        };
        let (path, table) = chain_location(inventory, &host);
        let message = format!("{} is its own jump host", host.name);
        let help = format!("add jump = [] to {table} to connect directly");
        problems.push(inventory.problem("HAC-E048", &format!("{path}[{index}]"), message).help(help));
    }
    problems
}

pub(crate) fn repeated_hops(inventory: &Inventory) -> Vec<Problem> {
    let mut problems: Vec<Problem> = Vec::new();
    for host in inventory.hosts() {
        let same = |one: &JumpHost, other: &JumpHost| (&one.host, one.port) == (&other.host, other.port);
        let chain = &host.ssh_jump;
        let repeated =
            (1..chain.len()).find(|index| chain[..*index].iter().any(|jump| same(jump, &chain[*index])));
        let Some(index) = repeated else { continue };
        let (path, _) = chain_location(inventory, &host);
        let message = format!("the jump chain of {} contains {} twice", host.name, chain[index]);
        let problem = inventory.problem("HAC-E048", &format!("{path}[{index}]"), message);
        // Many nodes share the chain in `[ssh]`, so report it only once.
        if !problems.iter().any(|known| known.location().span == problem.location().span) {
            problems.push(problem.help("list each jump host once, nearest first"));
        }
    }
    problems
}
