//! The effect of lost hosts on Redis with Sentinel failover, for `explain faults`.

use serde_json::json;

use crate::inventory::{Inventory, Votes};
use crate::report::faults::QuorumLosses;

/// The longest write downtime during a failover, in seconds. `docs/reference/guarantees.md` has the
/// measurements.
const MAX_DOWNTIME_SECONDS: u32 = 10;

pub(crate) fn losses(inventory: &Inventory) -> Option<QuorumLosses> {
    let votes = Votes::counted(&inventory.hosts(), |host| host.has("sentinel").into());
    let outcome = |_, has_quorum: bool| {
        if has_quorum { "tolerated: writes continue" } else { "no writes until nodes return; reads continue" }
    };
    (votes.total() > 0).then(|| QuorumLosses {
        timing_text: format!("Losing the Redis primary stops writes for up to {MAX_DOWNTIME_SECONDS} s."),
        seconds: json!({ "worst": MAX_DOWNTIME_SECONDS }),
        ..QuorumLosses::new("sentinel", "Redis", votes, outcome)
    })
}
