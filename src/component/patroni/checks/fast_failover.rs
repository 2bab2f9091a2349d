//! Rules for fast failover, which is safe only if a primary cannot commit without its standbys.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::SynchronousMode;
use crate::inventory::product::postgres::replication::eligible_standbys;

const TIMEOUT: &str = "postgres.fast_failover_timeout";
const MIN_TIMEOUT_SECONDS: u32 = 2;

pub(crate) fn layout(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let (requirement, remedy) = if !postgres.fast_failover || !postgres.enabled.on() {
        return Vec::new();
    } else if inventory.votes().total() < 3 {
        ("three etcd members, because the standbys vote in etcd", ", or add a node or a witness")
    } else if !postgres.synchronous || postgres.synchronous_mode != SynchronousMode::Quorum {
        (
            "quorum commit, because a replaced primary could otherwise still acknowledge commits",
            ", or set synchronous = true and synchronous_mode = \"quorum\" in [postgres]",
        )
    } else if eligible_standbys(&inventory.hosts()) == 0 {
        ("a synchronous standby", ", add a PostgreSQL node, or remove a `nosync`")
    } else {
        return Vec::new();
    };
    let message = format!("`postgres.fast_failover` requires {requirement}");
    vec![
        inventory
            .problem("HAC-E054", "postgres.fast_failover", message)
            .help(Hint::remove_line().then(remedy)),
    ]
}

pub(crate) fn timeout(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let ttl = postgres.ttl.unwrap_or_default().0;
    let rule = match postgres.fast_failover_timeout.filter(|_| inventory.is_written(TIMEOUT)) {
        Some(_) if !postgres.fast_failover => "has no effect without fast_failover = true".to_owned(),
        Some(seconds) if !(MIN_TIMEOUT_SECONDS..ttl).contains(&seconds.0) => {
            format!("must be at least {MIN_TIMEOUT_SECONDS} s, and less than the `ttl` of {ttl} s")
        }
        _ => return Vec::new(),
    };
    vec![inventory.problem("HAC-E054", TIMEOUT, format!("`{TIMEOUT}` {rule}")).help(Hint::remove_line())]
}
