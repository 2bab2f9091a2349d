//! The effect of lost hosts on Kubernetes, for `explain faults`.

use serde_json::json;

use crate::inventory::{Inventory, Votes};
use crate::report::faults::Losses;

/// The seconds until an unresponsive node counts as lost (Kubernetes' `node-monitor-grace-period`).
const NOTICED: u32 = 50;
/// The seconds until a lost node's pods are recreated elsewhere (the default `tolerationSeconds`).
const TOLERATED: u32 = 300;

pub(crate) fn losses(inventory: &Inventory) -> Option<Losses> {
    let votes = Votes::counted(&inventory.hosts(), |host| host.has("k3s").into());
    let then = |_, decides: bool| {
        if decides {
            "tolerated: pods are rescheduled on other nodes"
        } else {
            "remaining pods keep running; no scheduling or changes until nodes return"
        }
    };
    // VRRP declares a host down after three advertisement intervals plus a fraction of one.
    let moves = (inventory.postgres.preset.timing().vrrp_advert * 4).div_ceil(100);
    let address = inventory.vip.kubernetes.filter(|_| votes.total() > 1).map_or_else(String::new, |vip| {
        format!("\nThe API VIP {vip} moves to another server within {moves} s.")
    });
    (votes.total() > 0).then(|| Losses {
        times: format!(
            "A failed node stops receiving requests after {NOTICED} s. Its pods are rescheduled {} minutes later,\n\
             and those of [ingress] and [app] after 30 s.{address}",
            TOLERATED / 60
        ),
        seconds: json!({ "noticed": NOTICED, "replaced": NOTICED + TOLERATED }),
        ..Losses::new("k3s", "Kubernetes", votes, then)
    })
}
