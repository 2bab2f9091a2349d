//! Validation of `[dr]`: the list of regions, and the settings on which their inventories must agree.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value as Json, json};

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::base::shell::quote;
use crate::inventory::product::dr::{
    SLOT_PREFIX, is_delayed, is_initial_primary, is_region_file, members, other_regions, region_files,
    region_slot,
};
use crate::inventory::product::postgres::objects::PostgresInstance;
use crate::inventory::product::postgres::server::Server;
use crate::inventory::{Inventory, Tables};

/// PostgreSQL's limit for the name of a replication slot.
const MAX_SLOT_NAME: usize = 63;
/// The parameters that PostgreSQL does not allow to be lower on a standby than on the primary.
const STANDBY_LIMITS: [&str; 4] =
    ["max_locks_per_transaction", "max_prepared_transactions", "max_wal_senders", "max_worker_processes"];

pub(crate) fn region_list(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.has_built_in("dr") {
        return Vec::new();
    }
    let files = region_files(inventory);
    let own = Path::new(&inventory.source().name).file_name().unwrap_or_default().to_string_lossy();
    let problem = |message: String| inventory.problem("HAC-E290", "dr.regions", message);
    let fault = if let Some(file) = files.iter().find(|file| !is_region_file(file)) {
        Some(format!("{file:?} is not a .toml file in the directory of this inventory"))
    } else if !files.contains(&&*own) {
        Some(format!("`regions` does not list this inventory, {own}"))
    } else if files.len() < 2 || files.iter().collect::<BTreeSet<_>>().len() < files.len() {
        Some("`regions` must list at least two inventories, each once".to_owned())
    } else {
        None
    };
    if let Some(message) = fault {
        return vec![
            problem(message).help(format!("set regions = [\"{own}\", \"other.toml\"] in both files")),
        ];
    }
    let unreadable = inventory.other_regions.iter().filter_map(|(file, read)| {
        let message = format!("cannot read the region {file}: {}", read.as_ref().err()?);
        Some(problem(message).help(format!("check it with `hacluster --file {} validate`", quote(file))))
    });
    unreadable.collect()
}

pub(crate) fn own_settings(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    if other_regions(inventory).next().is_none() {
        return problems;
    }
    if region_slot(inventory).len() > MAX_SLOT_NAME {
        let message = "this name is too long for the region's replication slot";
        let help = format!("use at most {} characters", MAX_SLOT_NAME - SLOT_PREFIX.len());
        problems.push(inventory.problem("HAC-E290", "cluster.name", message).help(help));
    }
    if !is_initial_primary(inventory) && other_regions(inventory).all(|(_, other)| is_delayed(other)) {
        let message = "this region has no region to copy, because all others are delayed";
        problems.push(inventory.problem("HAC-E290", "dr.initial_role", message).help(Hint::set(
            "set",
            "initial_role",
            "\"primary\"",
        )));
    }
    problems
}

pub(crate) fn mismatches(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (file, other) in other_regions(inventory) {
        let mut report = |path: &str, message: String, help: &str| {
            let path = if inventory.location_of(path).is_some() { path } else { "dr.regions" };
            problems.push(inventory.problem("HAC-E291", path, message).help(help.to_owned()));
        };
        for ((path, own), (_, theirs)) in common_settings(inventory).into_iter().zip(common_settings(other)) {
            if own != theirs {
                let show = |value: Json| if value.is_null() { "unset".to_owned() } else { value.to_string() };
                let message = format!("`{path}` is {} here, but {} in {file}", show(own), show(theirs));
                report(&path, message, "use the same value in all regions");
            }
        }
        if region_slot(inventory) == region_slot(other) {
            report(
                "cluster.name",
                format!("{file} has the same cluster name"),
                "give each region its own name",
            );
        }
        if is_initial_primary(inventory) && is_initial_primary(other) {
            let message = format!("{file} is also the initial primary, so there would be two databases");
            report("dr.initial_role", message, "set initial_role = \"standby\" in the new region");
        }
        let theirs = members(other);
        for host in members(inventory) {
            // The primary identifies its synchronous standbys by name.
            if theirs.iter().any(|their| their.name == host.name || their.address == host.address) {
                let message =
                    format!("{file} has a node with the name or address of {} ({})", host.name, host.address);
                report(
                    "dr.regions",
                    message,
                    "give the PostgreSQL nodes of all regions distinct names and addresses",
                );
            }
        }
    }
    problems
}

/// Returns the path and effective value of each setting that all regions must have in common.
fn common_settings(tables: &Tables) -> Vec<(String, Json)> {
    let (postgres, server) = (&tables.postgres, Server::of(tables, PostgresInstance::Cluster).variables());
    let settings = [
        ("dr.regions", json!(region_files(tables))),
        ("secrets.recipients", json!(tables.secrets.recipients)),
        ("postgres.version", json!(postgres.version)),
        ("postgres.port", json!(postgres.port)),
        ("postgres.rest_port", json!(postgres.rest_port)),
        ("postgres.max_connections", json!(postgres.max_connections)),
        ("postgres.tls_ca", json!(postgres.tls_ca)),
        ("postgres.database.extensions", server["extensions"].clone()),
    ];
    let parameters = json!(postgres.parameters);
    let limits = STANDBY_LIMITS.map(|name| {
        (
            format!("postgres.parameters.{name}"),
            parameters.get(name).unwrap_or(&server["defaults"][name]).clone(),
        )
    });
    settings.into_iter().map(|(path, value)| (path.to_owned(), value)).chain(limits).collect()
}
