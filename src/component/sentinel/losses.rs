//! The effect of lost hosts on Redis with Sentinel failover, for `explain faults`.

use serde_json::json;

use crate::inventory::{Inventory, Votes};
use crate::report::faults::{LossOutcome, QuorumLosses};

/// The longest write downtime during a failover, in seconds. `docs/reference/guarantees.md` has the
/// measurements.
const MAX_DOWNTIME_SECONDS: u32 = 10;

/// Returns the names of the Redis nodes if there are two, and a witness has the third Sentinel.
fn witnessed_pair(inventory: &Inventory) -> Option<Vec<String>> {
    let hosts = inventory.hosts();
    let names: Vec<String> =
        hosts.iter().filter(|host| host.has("redis")).map(|host| host.name.clone()).collect();
    (names.len() == 2 && inventory.has_built_in("sentinel")).then_some(names)
}

pub(crate) fn losses(inventory: &Inventory) -> Option<QuorumLosses> {
    let votes = Votes::counted(&inventory.hosts(), |host| host.has("sentinel").into());
    let (without_quorum, caveat) = if witnessed_pair(inventory).is_some() {
        (
            "no failover; writes continue only if the primary remains",
            "\nWith two Redis nodes, an isolated primary keeps accepting writes, which a failover discards.",
        )
    } else {
        ("no writes until nodes return; reads continue", "")
    };
    let outcome =
        |_, has_quorum: bool| if has_quorum { "tolerated: writes continue" } else { without_quorum };
    (votes.total() > 0).then(|| QuorumLosses {
        timing_text: format!(
            "Losing the Redis primary stops writes for up to {MAX_DOWNTIME_SECONDS} s.{caveat}"
        ),
        seconds: json!({ "worst": MAX_DOWNTIME_SECONDS }),
        ..QuorumLosses::new("sentinel", "Redis", votes, outcome)
    })
}

/// Reports the loss of both nodes of a pair, which the votes do not distinguish from other double failures.
pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    let is_lost = |pair: &Vec<String>| pair.iter().all(|name| lost.contains(&name.as_str()));
    let outcome = |_| LossOutcome {
        component: "sentinel",
        description: "unavailable until the primary returns; the witness has no data".to_owned(),
    };
    witnessed_pair(inventory).filter(is_lost).map(outcome).into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_witness_does_not_replace_a_redis_node() {
        let text = include_str!("../../../inventories/lab.toml")
            .replace(
                "[redis]\nhosts       = [\"node1\"]\npersistence = \"cache\"",
                "[redis]\nhosts = ['node1', 'node2']\npersistence = '1s'",
            )
            .replace("[sentinel]\nenabled = false", "[sentinel]\nhosts = ['@redis', 'node3']");
        let inventory = crate::inventory::parse("lab.toml", text.as_bytes()).unwrap();
        assert_eq!(outcomes_without(&inventory, &["node1", "node2"]).len(), 1);
        assert!(outcomes_without(&inventory, &["node1", "node3"]).is_empty());
        assert!(losses(&inventory).unwrap().timing_text.contains("isolated primary"));
    }
}
