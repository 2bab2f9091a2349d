//! The effect of lost hosts on Kubernetes, for `explain faults`.

use serde_json::json;

use crate::inventory::{Inventory, Votes};
use crate::report::faults::{LossOutcome, QuorumLosses};

/// The seconds until an unresponsive node counts as lost (Kubernetes' `node-monitor-grace-period`).
const NODE_GRACE_SECONDS: u32 = 50;
/// The seconds until a lost node's pods are recreated elsewhere (the default `tolerationSeconds`).
const TOLERATION_SECONDS: u32 = 300;

const URL_RECOVERS: &str = "the URL works again once the lost nodes receive no requests";
/// The ingress and CoreDNS have two pods each, and nothing is rescheduled without a quorum.
const URL_AT_RISK: &str = "the URL can be down, because the remaining nodes may lack its pods";

/// Returns what becomes of the URL when exactly the `lost` hosts fail.
pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    let hosts = inventory.hosts();
    let count = |role: &str, is_lost: bool| {
        hosts.iter().filter(|host| host.has(role) && lost.contains(&&*host.name) == is_lost).count()
    };
    let description = match (count("k3s_node", true), count("k3s_node", false)) {
        (0, _) => return Vec::new(),
        (_, 0) => "the URL is down",
        _ if count("k3s", false) > count("k3s", true) => URL_RECOVERS,
        _ => URL_AT_RISK,
    };
    vec![LossOutcome { component: "ingress", description: description.to_owned() }]
}

pub(crate) fn losses(inventory: &Inventory) -> Option<QuorumLosses> {
    let votes = Votes::counted(&inventory.hosts(), |host| host.has("k3s").into());
    let outcome = |_, has_quorum: bool| {
        if has_quorum {
            "tolerated: pods are rescheduled on other nodes"
        } else {
            "remaining pods keep running; no scheduling or changes until nodes return"
        }
    };
    // VRRP declares a host down after three advertisement intervals plus a fraction of an interval.
    let vip_failover_seconds = (inventory.postgres.preset.timing().vrrp_advert * 4).div_ceil(100);
    let address = inventory.vip.kubernetes.filter(|_| votes.total() > 1).map_or_else(String::new, |vip| {
        format!("\nThe API VIP {vip} moves to another server within {vip_failover_seconds} s.")
    });
    let has_url = inventory.ingress.enabled.on() && votes.total() > 2;
    let url = if has_url {
        format!("\nWith a quorum, {URL_RECOVERS}.\nWithout one, {URL_AT_RISK}.")
    } else {
        String::new()
    };
    (votes.total() > 0).then(|| QuorumLosses {
        timing_text: format!(
            "A failed node stops receiving requests after {NODE_GRACE_SECONDS} s. Its pods are rescheduled {} minutes later,\n\
             and those of [ingress] and [app] after 30 s.{address}{url}",
            TOLERATION_SECONDS / 60
        ),
        seconds: json!({ "noticed": NODE_GRACE_SECONDS, "replaced": NODE_GRACE_SECONDS + TOLERATION_SECONDS }),
        ..QuorumLosses::new("k3s", "Kubernetes", votes, outcome)
    })
}
