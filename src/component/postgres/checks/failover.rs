//! Rejects PostgreSQL parameter values that would prevent failover, recovery or drift repair.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::{Inventory, Scalar};

/// A forbidden parameter value: the parameter's name, a test for the value, the error message and
/// the end of the hint to remove the line.
type ForbiddenValue = (&'static str, fn(&Scalar) -> bool, &'static str, &'static str);

const FORBIDDEN_VALUES: &[ForbiddenValue] = &[
    (
        "full_page_writes",
        is_off,
        "full_page_writes is off, but pg_rewind requires it to rejoin a former primary",
        "; full_page_writes must stay on even on ZFS",
    ),
    (
        "wal_log_hints",
        is_off,
        "wal_log_hints is off, but pg_rewind requires it to rejoin a former primary",
        ": Patroni sets this parameter",
    ),
    (
        "fsync",
        is_off,
        "fsync is off, so a power failure can corrupt the database beyond repair",
        "; synchronous_commit = \"off\" is also fast and risks only the latest commits",
    ),
    (
        "wal_level",
        is_minimal,
        "wal_level is minimal, which does not support replication",
        "; the default is replica, and logical is also allowed",
    ),
    (
        "allow_alter_system",
        is_off,
        "allow_alter_system is off, but hacluster uses ALTER SYSTEM to revert manual changes",
        "",
    ),
];

fn is_off(value: &Scalar) -> bool {
    match value {
        Scalar::Flag(on) => !on,
        Scalar::Text(text) => ["off", "false", "no", "0"].contains(&text.to_lowercase().as_str()),
        Scalar::Whole(number) => *number == 0,
        Scalar::Decimal(_) => false,
    }
}

fn is_minimal(value: &Scalar) -> bool {
    matches!(value, Scalar::Text(text) if text.to_lowercase() == "minimal")
}

pub(crate) fn forbidden_parameters(inventory: &Inventory) -> Vec<Problem> {
    let set = &inventory.postgres.parameters;
    let forbidden = FORBIDDEN_VALUES.iter().filter(|(name, is_bad, ..)| set.get(*name).is_some_and(is_bad));
    let problem = |(name, _, message, help): &ForbiddenValue| {
        inventory
            .problem("HAC-E052", &format!("postgres.parameters.{name}"), *message)
            .help(Hint::remove_line().then(help))
    };
    forbidden.map(problem).collect()
}
