//! Refuses a list of operators' keys with which nobody could log in.

use crate::base::problem::Problem;
use crate::inventory::Inventory;

pub(crate) fn problems(inventory: &Inventory) -> Vec<Problem> {
    const KEY: &str = "ssh.operator_keys";
    if !inventory.is_written(KEY) || inventory.ssh.operator_keys.iter().any(|key| !key.starts_with('#')) {
        return Vec::new();
    }
    let problem = inventory.problem("HAC-E030", KEY, "without a key, no operator could log in");
    vec![problem.help("list at least one key; if you remove the line, the nodes keep their current keys")]
}
