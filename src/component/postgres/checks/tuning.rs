//! Rules for `postgres.memory`, percentages of memory and the parameters of single nodes.

use super::parameters::{problem_at_key, unknown_parameter_hint, unknown_parameter_message, value_problem};
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::postgres::percentage::{is_percentage, percentage_of};
use crate::inventory::product::postgres::server::Server;
use crate::inventory::product::postgres::sizing::node_parameters as parameters_of;
use crate::inventory::product::postgres_settings::{PostgresSetting, SettingType, find};
use crate::inventory::value::size::mebibytes;
use crate::inventory::{Inventory, Scalar};

const MIN_BUDGET_MIB: u64 = 256;
/// The size of two WAL segments, below which PostgreSQL does not start.
const MIN_WAL_MB: f64 = 32.0;

/// The only parameters that need a restart and may differ between nodes. A node's parameters are not
/// rolled back, so they are limited to those whose values can be checked in advance.
const RESTART_PARAMETERS: [&str; 2] = ["shared_buffers", "autovacuum_max_workers"];

/// The prefixes of reloadable parameters that Patroni or hacluster sets, that must survive a failover,
/// or that can prevent the server from starting.
const CLUSTER_WIDE_PREFIXES: [&str; 11] = [
    "allow_alter_system",
    "archive_",
    "fsync",
    "full_page_writes",
    "max_stack_depth",
    "password_encryption",
    "recovery_",
    "ssl",
    "sync_replication_slots",
    "synchronous_commit",
    "wal_keep_size",
];

pub(crate) fn memory_budget(inventory: &Inventory) -> Vec<Problem> {
    let Some(size) = inventory.postgres.memory.as_deref() else { return Vec::new() };
    let (message, help) = if !inventory.postgres.is_tuned() {
        (
            "`postgres.memory` has no effect without tuning".to_owned(),
            Hint::set("set", "tuning", "\"oltp\"").then(", or remove the line"),
        )
    } else if mebibytes(size).is_none_or(|mib| mib < MIN_BUDGET_MIB) {
        (
            format!("`postgres.memory` is {size:?}; the minimum is {MIN_BUDGET_MIB}mb"),
            "write a size such as \"4gb\"".into(),
        )
    } else {
        return Vec::new();
    };
    vec![inventory.problem("HAC-E180", "postgres.memory", message).help(help)]
}

pub(crate) fn percentages(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for server in Server::enabled(inventory) {
        problems.extend(server.percentages().filter_map(|(name, value)| {
            percentage_problem(inventory, &format!("{}.parameters.{name}", server.table), value)
        }));
    }
    problems
}

fn percentage_problem(inventory: &Inventory, path: &str, value: &str) -> Option<Problem> {
    percentage_of(value, 0).is_none().then(|| {
        let message = format!("`{path}` is {value:?}; a percentage must be a number above 0 and at most 100");
        inventory
            .problem("HAC-E180", path, message)
            .help("write a part of the node's memory, such as \"25%\"")
    })
}

pub(crate) fn node_parameters(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for host in inventory.hosts().iter().filter(|host| !host.is_hypervisor()) {
        let (table, parameters) =
            (format!("{}.postgres_parameters", host.path), parameters_of(inventory, host));
        if !parameters.is_empty() && !host.has("postgres") {
            let message = format!("`{table}` has no effect, because {} does not run PostgreSQL", host.name);
            problems.push(inventory.problem("HAC-E181", &table, message).help("remove the parameters"));
            continue;
        }
        problems.extend(parameters.iter().filter_map(|(name, value)| {
            node_parameter_problem(inventory, &format!("{table}.{name}"), name, value)
        }));
    }
    problems
}

fn node_parameter_problem(inventory: &Inventory, path: &str, name: &str, value: &Scalar) -> Option<Problem> {
    let major = *inventory.postgres.version;
    let setting = find(name, major).filter(|_| name == name.to_lowercase());
    if setting.is_none() && !name.contains('.') {
        let problem =
            problem_at_key(inventory, "HAC-E051", path, name, unknown_parameter_message(name, major));
        return Some(problem.help(unknown_parameter_hint(&name.to_lowercase(), major)));
    }
    let Some(setting) = setting.filter(|setting| may_differ_between_nodes(setting)) else {
        let message = format!("the parameter {name} cannot be set for a single node");
        let table =
            if ["max_connections", "port"].contains(&name) { "postgres" } else { "postgres.parameters" };
        let help = format!("set it for all nodes in [{table}]");
        return Some(problem_at_key(inventory, "HAC-E181", path, name, message).help(help));
    };
    let text = value.to_string();
    if is_percentage(name, &text) {
        return percentage_problem(inventory, path, &text);
    }
    if name.ends_with("_wal_size") && setting.parse_amount(&text).is_some_and(|size| size < MIN_WAL_MB) {
        let message = format!("`{path}` is {text}; PostgreSQL requires at least {MIN_WAL_MB}MB");
        return Some(inventory.problem("HAC-E051", path, message).help(Hint::set("write", name, "\"1GB\"")));
    }
    value_problem(inventory, setting, (name, value, path))
}

fn may_differ_between_nodes(setting: &PostgresSetting) -> bool {
    setting.is_settable()
        && setting.kind != SettingType::String
        && (setting.context != "postmaster" || RESTART_PARAMETERS.contains(&setting.name))
        && !CLUSTER_WIDE_PREFIXES.iter().any(|prefix| setting.name.starts_with(prefix))
}
