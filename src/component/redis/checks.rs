//! Inventory rules for Redis.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::{Inventory, OPEN_CHOICE};

/// Requires `persistence`, because no value suits both a cache and a queue. `[sentinel]` has its own rule.
pub(crate) fn persistence(inventory: &Inventory) -> Vec<Problem> {
    let is_open = inventory.has_built_in("redis")
        && !inventory.has_built_in("sentinel")
        && !inventory.is_written("redis.persistence");
    let problem = || {
        let help = Hint::set("set", "persistence", "\"1s\"").in_table("redis").then(
            " for queues and sessions, or persistence = \"cache\" if Redis may lose keys at a restart and when it is full",
        );
        inventory
            .problem(OPEN_CHOICE, "redis", "[redis] does not state whether its data must be kept")
            .help(help)
    };
    is_open.then(problem).into_iter().collect()
}
