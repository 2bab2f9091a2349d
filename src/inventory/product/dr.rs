//! The `[dr]` table, and the values that a region derives from the inventories of the other regions.

use std::path::Path;

use serde_json::{Value as Json, json};

use crate::inventory::host::{Host, hosts};
use crate::inventory::tables::Tables;

/// The prefix of the replication slots through which standby regions stream.
pub(crate) const SLOT_PREFIX: &str = "hacluster_region_";

/// Returns `dr.regions`, which is empty without `[dr]`.
pub(crate) fn region_files(tables: &Tables) -> Vec<&str> {
    let table = tables.enabled_tables("dr").pop().filter(|_| tables.has_built_in("dr"));
    table.map_or_default(|table| table.texts("regions"))
}

/// Returns whether `file` names a TOML file in the inventory's own directory.
pub(crate) fn is_region_file(file: &str) -> bool {
    !file.contains('/') && Path::new(file).extension().is_some_and(|extension| extension == "toml")
}

/// Returns the file name and the tables of each other region whose inventory is readable.
pub(crate) fn other_regions(tables: &Tables) -> impl Iterator<Item = (&str, &Tables)> {
    tables.other_regions.iter().filter_map(|(file, read)| Some((file.as_str(), read.as_ref().ok()?)))
}

pub(crate) fn region_slot(tables: &Tables) -> String {
    slot_of_region(&tables.cluster.name)
}

pub(crate) fn slot_of_region(name: &str) -> String {
    format!("{SLOT_PREFIX}{}", name.to_ascii_lowercase().replace('-', "_"))
}

pub(crate) fn is_initial_primary(tables: &Tables) -> bool {
    tables.setting("dr.initial_role").is_some_and(|role| role == "primary")
}

pub(crate) fn is_delayed(tables: &Tables) -> bool {
    tables.setting("dr.delay").and_then(Json::as_u64).is_some_and(|seconds| seconds > 0)
}

pub(crate) fn members(tables: &Tables) -> Vec<Host> {
    hosts(tables).into_iter().filter(|host| host.has("patroni")).collect()
}

/// Returns the template variable `computed.regions`.
pub(crate) fn region_variables(tables: &Tables) -> Json {
    let variables = |(_, region): (&str, &Tables)| {
        let addresses: Vec<_> = members(region).iter().map(|host| host.address).collect();
        json!({
            "name": region.cluster.name, "slot": region_slot(region), "members": addresses,
            "is_delayed": is_delayed(region),
        })
    };
    other_regions(tables).map(variables).collect()
}

/// Returns the addresses that `[dr]` admits to the port named `port`. Any node of any region may query
/// Patroni, because backups and DNS health checks depend on the roles.
pub(crate) fn region_sources(tables: &Tables, port: &str) -> Vec<String> {
    let admitted = other_regions(tables).flat_map(|(_, region)| match port {
        "postgres" => members(region),
        "patroni" => [hosts(tables), hosts(region)].concat(),
        _ => Vec::new(),
    });
    admitted.map(|host| host.address.to_string()).collect()
}
