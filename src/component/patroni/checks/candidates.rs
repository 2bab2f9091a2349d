//! Rules for failover candidates, including the NAS.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;

/// The lowest recommended `maximum_lag_on_failover`, in bytes. With a lower value, even a slight
/// lag prevents promotion of the NAS.
const MIN_RECOMMENDED_LAG: u64 = 4 * 1024 * 1024;

pub(crate) fn low_lag_limit(inventory: &Inventory) -> Vec<Problem> {
    let lag = inventory.postgres.maximum_lag_on_failover.0;
    if lag >= MIN_RECOMMENDED_LAG || !inventory.truenas.enabled.on() || !inventory.postgres.enabled.on() {
        return Vec::new();
    }
    let message = format!(
        "`postgres.maximum_lag_on_failover` is {lag} bytes; the NAS can fall behind, and cannot be \
         promoted if it lags by more than that"
    );
    let problem = inventory.problem("HAC-W052", "postgres.maximum_lag_on_failover", message).warning();
    vec![
        problem
            .help(Hint::replace("write", "33554432").then(" (32 MiB), or more for a write-heavy workload")),
    ]
}

pub(crate) fn no_failover_candidate(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let members: Vec<_> = hosts.iter().filter(|host| host.has("patroni")).collect();
    if members.is_empty() || members.iter().any(|host| host.failover_priority > 0) {
        return Vec::new();
    }
    let path = format!("{}.failover_priority", members[0].path);
    let message = "every failover_priority is 0, so no node can become the PostgreSQL primary";
    vec![
        inventory
            .problem("HAC-E044", &path, message)
            .help("remove failover_priority from the nodes; the default is 100"),
    ]
}
