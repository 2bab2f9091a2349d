//! The effect of lost hosts on Redis with Sentinel failover, for `explain faults`.

use serde_json::json;

use crate::inventory::{Inventory, Votes};
use crate::report::faults::Losses;

/// The longest write downtime during a failover, in seconds. `docs/promises.md` has the
/// measurements.
const WORST: u32 = 10;

pub(crate) fn losses(inventory: &Inventory) -> Option<Losses> {
    let votes = Votes::counted(&inventory.hosts(), |host| host.has("sentinel").into());
    let then = |_, decides: bool| {
        if decides { "tolerated: writes continue" } else { "no writes until nodes return; reads continue" }
    };
    (votes.total() > 0).then(|| Losses {
        times: format!("Losing the Redis primary stops writes for up to {WORST} s."),
        seconds: json!({ "worst": WORST }),
        ..Losses::new("sentinel", "Redis", votes, then)
    })
}
