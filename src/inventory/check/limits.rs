//! Rules for the concurrency limits in `[limits]`.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;

/// Rejects a concurrency limit of 0 in `[limits]`.
pub(crate) fn zero_limits(inventory: &Inventory) -> Vec<Problem> {
    let zero = inventory.limits.iter().filter(|(_, limit)| **limit == 0);
    let problem = |(name, _): (&String, &u32)| {
        let path = format!("limits.{name}");
        let message = format!("`{path}` is 0, so the steps that it limits would never start");
        inventory
            .problem("HAC-E057", &path, message)
            .help(Hint::replace("write", "1").then(" for one node at a time, or remove the line"))
    };
    zero.map(problem).collect()
}
