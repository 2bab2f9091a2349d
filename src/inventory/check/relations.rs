//! Owns the rules about settings of PostgreSQL that fit each other: each value alone is
//! fine, and the server does not start with both. Must not know single values.

use crate::inventory::{Inventory, Scalar};
use crate::postgres_settings::find;
use crate::problem::Problem;

/// A number in the setting's own unit: as the file has it, else the server's own.
fn amount(inventory: &Inventory, name: &str) -> Option<f64> {
    let setting = find(name, *inventory.postgres.version)?;
    let value = inventory.postgres.parameters.get(name).map(Scalar::to_string);
    setting.parse_amount(value.as_deref().unwrap_or(setting.default))
}

/// Connections that are kept for superusers and their like: some must be left for others.
pub(super) fn reserved_connections(inventory: &Inventory) -> Vec<Problem> {
    let names = ["superuser_reserved_connections", "reserved_connections"];
    let set = |name: &&&str| inventory.postgres.parameters.contains_key(**name);
    let Some(name) = names.iter().rfind(set).filter(|_| inventory.postgres.enabled.on()) else {
        return Vec::new();
    };
    let kept: f64 = names.iter().filter_map(|name| amount(inventory, name)).sum();
    let all = inventory.postgres.max_connections;
    if kept < f64::from(all) {
        return Vec::new();
    }
    let message = format!("`{name}` leaves no connection to others: {kept} of {all} are reserved");
    let problem = inventory.problem("HAC-E051", &format!("postgres.parameters.{name}"), message);
    vec![problem.help(format!("write {name} = 3"))]
}

/// `wal_segment_size`, which is chosen when a cluster is made; in megabytes.
const SEGMENT: f64 = 16.0;

pub(super) fn wal_size(inventory: &Inventory) -> Vec<Problem> {
    let least = 2.0 * SEGMENT;
    let small = |name: &&str| {
        inventory.postgres.parameters.contains_key(*name)
            && amount(inventory, name).is_some_and(|size| (2.0..least).contains(&size))
    };
    let problem = |name: &str| {
        let path = format!("postgres.parameters.{name}");
        let value = inventory.postgres.parameters.get(name).map(Scalar::to_string).unwrap_or_default();
        let message = format!("`{path}` is {value}; PostgreSQL needs {least}MB to start, two WAL segments");
        inventory.problem("HAC-E051", &path, message).help(format!("write {name} = \"{least}MB\" or more"))
    };
    ["min_wal_size", "max_wal_size"].into_iter().filter(small).map(problem).collect()
}
