//! The effect of lost hosts on Nomad, for `explain faults`.

use crate::inventory::{Inventory, Votes};
use crate::report::faults::{LossOutcome, QuorumLosses};

const RESCHEDULED: &str = "tolerated: jobs are rescheduled on clients that have room";
const NO_QUORUM: &str = "remaining tasks keep running; no scheduling or changes until servers return";

pub(crate) fn losses(inventory: &Inventory) -> Option<QuorumLosses> {
    let hosts = inventory.has_built_in("nomad").then(|| inventory.hosts())?;
    let votes = Votes::counted(&hosts, |host| host.has("nomad_server").into());
    Some(QuorumLosses {
        timing_text: "The tasks of an isolated client keep running while their replacements start."
            .to_owned(),
        ..QuorumLosses::new(
            "nomad",
            "Nomad",
            votes,
            |_, has_quorum| if has_quorum { RESCHEDULED } else { NO_QUORUM },
        )
    })
}

/// Adds the loss of clients, which have no votes.
pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    let Some(servers) = losses(inventory) else { return Vec::new() };
    let hosts = inventory.hosts();
    let clients = hosts.iter().filter(|host| host.has("nomad") && host.has("docker"));
    let is_lost: Vec<bool> = clients.map(|host| lost.contains(&&*host.name)).collect();
    let description = if !is_lost.contains(&false) {
        "no job runs until a client returns"
    } else if !servers.votes.survives(lost) {
        NO_QUORUM
    } else if is_lost.contains(&true) {
        RESCHEDULED
    } else {
        return Vec::new();
    };
    vec![LossOutcome { component: "nomad", description: description.to_owned() }]
}
