//! Moves the Redis primary off a node before a planned outage.

use super::status::redis_command;
use crate::inventory::Inventory;
use crate::playbook::resource::Script;
use crate::report::status::ClusterStatus;

/// Returns the host of the Redis primary, if Sentinel manages exactly one primary.
pub(crate) fn primary_host(status: &ClusterStatus) -> Option<&str> {
    status.values.get("redis_primary")?.as_str()
}

/// Returns the script that promotes a replica when it runs on the primary's host, or `None` without Sentinel.
pub(crate) fn handover_script(inventory: &Inventory) -> Option<Script> {
    let client = redis_command(inventory, "\"$1\"")?;
    Some(Script::new(format!("redis() {{ {client}; }}\n{}", include_str!("hand_over.sh"))))
}
