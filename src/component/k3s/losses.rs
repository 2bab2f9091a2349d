//! The effect of lost hosts on Kubernetes, for `explain faults`.

use serde_json::json;

use crate::inventory::{Inventory, Votes};
use crate::report::faults::QuorumLosses;

/// The seconds until an unresponsive node counts as lost (Kubernetes' `node-monitor-grace-period`).
const NODE_GRACE_SECONDS: u32 = 50;
/// The seconds until a lost node's pods are recreated elsewhere (the default `tolerationSeconds`).
const TOLERATION_SECONDS: u32 = 300;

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
    (votes.total() > 0).then(|| QuorumLosses {
        timing_text: format!(
            "A failed node stops receiving requests after {NODE_GRACE_SECONDS} s. Its pods are rescheduled {} minutes later,\n\
             and those of [ingress] and [app] after 30 s.{address}",
            TOLERATION_SECONDS / 60
        ),
        seconds: json!({ "noticed": NODE_GRACE_SECONDS, "replaced": NODE_GRACE_SECONDS + TOLERATION_SECONDS }),
        ..QuorumLosses::new("k3s", "Kubernetes", votes, outcome)
    })
}
