//! Rules for PostgreSQL settings that are valid individually but together prevent the server from
//! starting.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::postgres_settings::find;
use crate::inventory::{Inventory, Scalar};

/// Returns a parameter's configured or default value, in the parameter's base unit.
fn amount(inventory: &Inventory, name: &str) -> Option<f64> {
    let setting = find(name, *inventory.postgres.version)?;
    let value = inventory.postgres.parameters.get(name).map(Scalar::to_string);
    setting.parse_amount(value.as_deref().unwrap_or(setting.default))
}

/// Checks that the reserved connections leave at least one for ordinary users.
pub(crate) fn reserved_connections(inventory: &Inventory) -> Vec<Problem> {
    let names = ["superuser_reserved_connections", "reserved_connections"];
    let set = |name: &&&str| inventory.postgres.parameters.contains_key(**name);
    let Some(name) = names.iter().rfind(set).filter(|_| inventory.postgres.enabled.on()) else {
        return Vec::new();
    };
    let reserved: f64 = names.iter().filter_map(|name| amount(inventory, name)).sum();
    let all = inventory.postgres.max_connections;
    if reserved < f64::from(all) {
        return Vec::new();
    }
    let message =
        format!("`{name}` leaves no connections for ordinary users: {reserved} of {all} are reserved");
    let problem = inventory.problem("HAC-E051", &format!("postgres.parameters.{name}"), message);
    vec![problem.help(Hint::set("write", name, "3"))]
}

/// `wal_segment_size` in megabytes. It is fixed when the cluster is initialized.
const WAL_SEGMENT_MB: f64 = 16.0;

pub(crate) fn wal_size(inventory: &Inventory) -> Vec<Problem> {
    let minimum = 2.0 * WAL_SEGMENT_MB;
    let small = |name: &&str| {
        inventory.postgres.parameters.contains_key(*name)
            && amount(inventory, name).is_some_and(|size| (2.0..minimum).contains(&size))
    };
    let problem = |name: &str| {
        let path = format!("postgres.parameters.{name}");
        let value = inventory.postgres.parameters.get(name).map_or_default(Scalar::to_string);
        let message =
            format!("`{path}` is {value}; PostgreSQL requires at least {minimum}MB (two WAL segments)");
        inventory
            .problem("HAC-E051", &path, message)
            .help(Hint::set("write", name, format!("\"{minimum}MB\"")).then(" or more"))
    };
    ["min_wal_size", "max_wal_size"].into_iter().filter(small).map(problem).collect()
}
