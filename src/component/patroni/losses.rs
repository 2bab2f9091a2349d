//! The effect of lost hosts on PostgreSQL, for `explain faults`: whether a primary can be elected,
//! and how long writes are down.

use serde_json::json;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::component::etcd::checks::is_pair;
use crate::inventory::product::postgres::SynchronousMode;
use crate::inventory::{Host, Inventory, Loss};
use crate::report::faults::{LossOutcome, QuorumLosses};

/// The seconds that promotion and the VIP move take after the leader key expires. Measurements
/// range from 3.6 to 4.5 s.
const PROMOTION_SECONDS: u32 = 5;
/// The seconds of downtime beyond the leader key's TTL if etcd's leader is lost too. In that case
/// etcd holds an election and then restarts the key's TTL. Downtime was measured at 30.0 s with a
/// TTL of 20, and 40.7 s with 30.
const ETCD_ELECTION_SECONDS: u32 = 11;
/// The longest election timeout that `ETCD_ELECTION_SECONDS` covers, in milliseconds.
const MEASURED_ELECTION_TIMEOUT: u32 = 2000;

fn ttl(inventory: &Inventory) -> u32 {
    inventory.postgres.ttl.map_or(inventory.postgres.preset.timing().ttl, |seconds| seconds.0)
}

/// Returns the longest write downtime in seconds, provided that another member can be promoted.
pub(crate) fn max_downtime_seconds(inventory: &Inventory) -> u32 {
    // An election starts within two timeouts, and the new leader extends every lease by a third one.
    let excess =
        inventory.etcd.election_timeout.unwrap_or_default().0.saturating_sub(MEASURED_ELECTION_TIMEOUT);
    ttl(inventory) + ETCD_ELECTION_SECONDS + excess.saturating_mul(3).div_ceil(1000)
}

/// Returns the usual and the longest write downtime in seconds if the primary's machine stops responding, provided
/// that fast failover is on.
pub(crate) fn fast_failover_seconds(inventory: &Inventory) -> Option<(u32, u32)> {
    let timeout = inventory.postgres.fast_failover_timeout?.0;
    // The standbys cannot vote until etcd has a leader again.
    let election = inventory.etcd.election_timeout.unwrap_or_default().0.div_ceil(500);
    Some((timeout + 2, timeout.max(election) + 7))
}

fn has_quorum_commit(inventory: &Inventory) -> bool {
    inventory.postgres.synchronous_mode == SynchronousMode::Quorum
}

fn runs_postgres(host: &Host) -> bool {
    host.has("patroni")
}

/// Returns whether `host` may become the primary. In synchronous mode, Patroni promotes only a
/// synchronous standby.
pub(crate) fn can_be_primary(inventory: &Inventory, host: &Host) -> bool {
    runs_postgres(host) && host.failover_priority > 0 && !(inventory.postgres.synchronous && host.nosync)
}

/// Returns how synchronous replication restricts a cluster that still has a quorum and a failover
/// candidate. `lost_candidates` counts the lost members that could have been promoted, and
/// `members_left` counts the members that still run PostgreSQL.
fn synchronous_restriction(
    inventory: &Inventory,
    lost_candidates: usize,
    members_left: usize,
) -> Option<&'static str> {
    let postgres = &inventory.postgres;
    if postgres.synchronous_mode_strict && members_left < 2 {
        Some("no writes: strict mode blocks commits without a standby")
    } else if postgres.synchronous && lost_candidates > postgres.synchronous_node_count as usize {
        Some(if has_quorum_commit(inventory) {
            "writes continue unless the primary is among the lost nodes"
        } else {
            "writes continue unless the primary and its synchronous standbys are lost"
        })
    } else {
        None
    }
}

/// Returns the restriction from synchronous replication after exactly the `lost` hosts fail.
pub(crate) fn synchronous_restriction_without(inventory: &Inventory, lost: &[&str]) -> Option<&'static str> {
    let hosts = inventory.hosts();
    let is_lost = |host: &Host| lost.contains(&host.name.as_str());
    let lost_candidates =
        hosts.iter().filter(|host| is_lost(host) && can_be_primary(inventory, host)).count();
    let members_left = hosts.iter().filter(|host| !is_lost(host) && runs_postgres(host)).count();
    synchronous_restriction(inventory, lost_candidates, members_left)
}

/// Returns how many of the hosts that match `filter` are lost in the worst case, and how many
/// remain.
fn worst_case(hosts: &[Host], loss: Loss, filter: impl Fn(&Host) -> bool) -> (usize, usize) {
    let count = |nas: bool| hosts.iter().filter(|host| host.is_nas == nas && filter(host)).count();
    let removed = count(false).min(loss.nodes) + if loss.nas { count(true) } else { 0 };
    (removed, count(false) + count(true) - removed)
}

/// Describes whether clients can still write or read. The VIP follows the primary, so without a
/// primary clients cannot even read through the VIP.
fn availability(inventory: &Inventory, has_primary: bool, has_server: bool) -> &'static str {
    match (has_primary, has_server) {
        (true, _) => "tolerated: writes continue",
        (false, true) if inventory.vip.database.is_some() => {
            "no writes and no VIP; reads only at a replica's own address"
        }
        (false, true) => "no writes; reads only at a replica's own address",
        (false, false) => "no writes, no reads",
    }
}

/// Describes the loss of one of two servers, which depends on the role that the server had.
fn pair_outcome(inventory: &Inventory) -> &'static str {
    synchronous_restriction(inventory, 0, 1)
        .unwrap_or(static_message!("replica lost: writes continue; primary lost: run `{HACLUSTER} failover`"))
}

/// Returns whether the remaining hosts can elect a primary after the `lost` hosts fail.
pub(crate) fn has_primary_without(inventory: &Inventory, lost: &[&str]) -> bool {
    let is_candidate = |host: &Host| can_be_primary(inventory, host) && !lost.contains(&host.name.as_str());
    inventory.votes().survives(lost) && inventory.hosts().iter().any(is_candidate)
}

/// Returns the state of PostgreSQL and its proxies after exactly the `lost` hosts fail.
pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    let hosts = inventory.hosts();
    let (failed, remaining): (Vec<&Host>, Vec<&Host>) =
        hosts.iter().partition(|host| lost.contains(&host.name.as_str()));
    let is_affected = failed.iter().any(|host| runs_postgres(host) || !host.etcd_members.is_empty());
    let remains = |role: &str| remaining.iter().any(|host| host.has(role));
    // Report nothing specific if PostgreSQL is unaffected, or if no Patroni or etcd member remains.
    // The general failure analysis covers those cases.
    if !is_affected || !(remains("patroni") || remains("etcd")) {
        return Vec::new();
    }
    if is_pair(inventory) {
        return vec![LossOutcome { component: "postgres", description: pair_outcome(inventory).to_owned() }];
    }
    let has_primary = has_primary_without(inventory, lost);
    let has_read_pools = inventory.setting("pgbouncer.read_pools").is_some_and(|value| *value == true);
    let proxies = [
        (
            "pgbouncer",
            if has_read_pools { "no writes: there is no primary" } else { "unusable: there is no primary" },
        ),
        ("haproxy", "no writes: there is no primary"),
        ("pgcat", "no writes: there is no primary"),
    ];
    let proxies = proxies.into_iter().filter(|(name, _)| !has_primary && remains(name));
    let restriction = synchronous_restriction_without(inventory, lost).filter(|_| has_primary);
    let postgres =
        ("postgres", restriction.unwrap_or(availability(inventory, has_primary, remains("patroni"))));
    proxies
        .chain([postgres])
        .map(|(component, then)| LossOutcome { component, description: then.to_owned() })
        .collect()
}

/// Describes the effect of losing a replica.
fn replica_loss(inventory: &Inventory) -> &'static str {
    let eligible = inventory.hosts().iter().filter(|host| can_be_primary(inventory, host)).count();
    let has_spare =
        has_quorum_commit(inventory) && eligible > inventory.postgres.synchronous_node_count as usize + 1;
    match (inventory.postgres.synchronous, inventory.postgres.synchronous_mode_strict) {
        (false, _) => "Losing a replica does not stop writes.",
        (true, false) if has_spare => {
            "Losing one standby does not delay commits.\nWithout any standby, commits exist only on the primary."
        }
        (true, true) if has_spare => {
            "Losing one standby does not delay commits.\nWithout any standby, strict mode blocks commits."
        }
        (true, false) => {
            "Losing a synchronous standby can delay commits\nuntil Patroni replaces it. Without any standby, commits exist only on the primary."
        }
        (true, true) => {
            "Losing a synchronous standby can delay commits\nuntil Patroni replaces it. Without any standby, strict mode blocks commits."
        }
    }
}

/// Describes the downtime after losing the primary, as text and as JSON.
fn primary_loss(inventory: &Inventory) -> (String, serde_json::Value) {
    let postgres = &inventory.postgres;
    let loop_wait = postgres.loop_wait.map_or(postgres.preset.timing().loop_wait, |seconds| seconds.0);
    let (ttl, worst) = (ttl(inventory), max_downtime_seconds(inventory));
    let (soonest, latest) = (ttl.saturating_sub(loop_wait), ttl + PROMOTION_SECONDS);
    let mut seconds = json!({ "soonest": soonest, "latest": latest, "worst": worst });
    let mut subject = "Losing the primary".to_owned();
    if let Some((usual, longest)) = fast_failover_seconds(inventory) {
        seconds["fast_failover"] = json!({ "usual": usual, "worst": longest });
        subject = format!(
            "Losing the primary's power or network stops writes for about {usual} s, and at most {longest} s (fast failover).\n\
             A primary that hangs is replaced within {} s.\n\
             If its lock has to expire, the fault",
            longest + 5
        );
    }
    let text = format!(
        "{subject} stops writes for {soonest} to {latest} s, or up to {worst} s if the etcd leader\n\
         fails with it (Patroni ttl {ttl}, loop_wait {loop_wait})."
    );
    (text, seconds)
}

fn pair_losses(inventory: &Inventory) -> QuorumLosses {
    let timing_text = static_message!(
        "Losing the primary's server stops writes until it returns or you run `{HACLUSTER} failover`.\n\
                       If the replica's server is lost, the primary removes its vote and continues alone."
    );
    let losses =
        QuorumLosses::new("postgres", "PostgreSQL", inventory.votes(), |_, _| pair_outcome(inventory));
    QuorumLosses { timing_text: timing_text.to_owned(), ..losses }
}

pub(crate) fn losses(inventory: &Inventory) -> Option<QuorumLosses> {
    let votes = inventory.votes();
    if votes.total() == 0 {
        return None;
    }
    if is_pair(inventory) {
        return Some(pair_losses(inventory));
    }
    let hosts = inventory.hosts();
    let outcome = |loss: Loss, has_quorum: bool| {
        let (lost_candidates, candidates) = worst_case(&hosts, loss, |host| can_be_primary(inventory, host));
        let (_, members) = worst_case(&hosts, loss, runs_postgres);
        let has_primary = has_quorum && candidates > 0;
        let restriction =
            synchronous_restriction(inventory, lost_candidates, members).filter(|_| has_primary);
        restriction.unwrap_or(availability(inventory, has_primary, members > 0))
    };
    let replica = replica_loss(inventory);
    let (primary, seconds) = primary_loss(inventory);
    let sequential_losses = if inventory.etcd.last_man_standing {
        format!(
            "\nSuccessive failures tolerated, at least two minutes apart: {}.",
            votes.tolerated_sequentially().join("; or ")
        )
    } else {
        String::new()
    };
    let candidates_left = |loss| worst_case(&hosts, loss, |host| can_be_primary(inventory, host)).1;
    Some(QuorumLosses {
        candidates: votes.partial_losses().into_iter().map(candidates_left).collect(),
        timing_text: format!("{primary} {replica}{sequential_losses}"),
        seconds,
        ..QuorumLosses::new("postgres", "PostgreSQL", votes, outcome)
    })
}
