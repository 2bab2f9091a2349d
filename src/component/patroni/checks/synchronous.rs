//! Validation of the synchronous replication settings.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::postgres::SynchronousMode;
use crate::inventory::product::postgres::replication::eligible_standbys;
use crate::inventory::{Host, Inventory};

const COUNT: &str = "postgres.synchronous_node_count";
const STRICT: &str = "postgres.synchronous_mode_strict";
const ADD_STANDBY: &str = "add a PostgreSQL node or remove a `nosync`";

fn is_enabled(inventory: &Inventory) -> bool {
    inventory.postgres.enabled.on() && inventory.postgres.synchronous
}

/// Reports synchronous replication options that are set while synchronous mode is off. Patroni
/// ignores the options then, so they protect no data.
pub(crate) fn options_without_mode(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let options = [
        ("postgres.synchronous_mode", postgres.synchronous_mode == SynchronousMode::Quorum),
        (STRICT, postgres.synchronous_mode_strict),
        (COUNT, postgres.synchronous_node_count != 1),
    ];
    let problem = |(key, _)| {
        let message = format!("`{key}` requires synchronous replication, which is off");
        inventory
            .problem("HAC-E054", key, message)
            .help(Hint::remove_line().then(", or set synchronous = true in [postgres]"))
    };
    options.into_iter().filter(|(_, is_set)| *is_set && !postgres.synchronous).map(problem).collect()
}

pub(crate) fn standby_count(inventory: &Inventory) -> Vec<Problem> {
    if !is_enabled(inventory) {
        return Vec::new();
    }
    let (count, is_strict) =
        (inventory.postgres.synchronous_node_count, inventory.postgres.synchronous_mode_strict);
    let eligible = eligible_standbys(&inventory.hosts());
    let error = |key, message: &str| inventory.problem("HAC-E054", key, message);
    let warning = |code, key, message: &str| inventory.problem(code, key, message).warning();
    let problem = match (count as usize, eligible) {
        (0, _) => error(COUNT, "`postgres.synchronous_node_count` must be at least 1")
            .help("remove this line; to replicate asynchronously, set synchronous = false"),
        (_, 0) if is_strict => {
            error(STRICT, "no member can be a synchronous standby, so strict mode would block every commit")
                .help(format!("{ADD_STANDBY}, or remove this line"))
        }
        (1, 0) => warning("HAC-W054", "postgres.synchronous", "no member can be a synchronous standby, so commits exist only on the primary")
            .help(ADD_STANDBY),
        (required, _) if required > eligible => {
            error(COUNT, &format!("`{COUNT}` is {count}, but the number of eligible standbys is {eligible}"))
                .help(format!("lower the count, {ADD_STANDBY}; the primary does not count"))
        }
        (_, 1) if is_strict => {
            warning("HAC-W112", STRICT, "only one member can be a synchronous standby, so commits block while it or the primary is down or restarting")
                .help(ADD_STANDBY)
        }
        _ => return Vec::new(),
    };
    vec![problem]
}

pub(crate) fn unused_nosync(inventory: &Inventory) -> Vec<Problem> {
    let problem = |host: &Host| {
        let reason = match (host.has("patroni"), is_enabled(inventory)) {
            (false, _) => "the node does not run PostgreSQL",
            (true, false) => "`postgres.synchronous` is off",
            (true, true) => return None,
        };
        let message = format!("`nosync` has no effect on {} because {reason}", host.name);
        Some(
            inventory
                .problem("HAC-W111", &format!("{}.nosync", host.path), message)
                .warning()
                .help("remove this line"),
        )
    };
    inventory.hosts().iter().filter(|host| host.nosync).filter_map(problem).collect()
}

/// Reports values of `synchronous_commit` with which PostgreSQL does not wait for a standby.
pub(crate) fn local_commits(inventory: &Inventory) -> Vec<Problem> {
    let problem = |value| {
        let message = format!(
            "`synchronous_commit` is {value}, so commits do not wait for a standby despite `postgres.synchronous`"
        );
        let path = "postgres.parameters.synchronous_commit";
        let problem = if inventory.postgres.fast_failover {
            inventory.problem("HAC-E054", path, format!("{message}, which makes `fast_failover` unsafe"))
        } else {
            inventory.problem("HAC-W113", path, message).warning()
        };
        problem.help("remove this line, and set the parameter only in sessions that may lose commits")
    };
    inventory
        .postgres
        .local_commit_level()
        .filter(|_| is_enabled(inventory))
        .map(problem)
        .into_iter()
        .collect()
}
