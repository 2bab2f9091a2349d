//! Rules for `[pgbouncer]` that involve the users, databases and limits of PostgreSQL.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::component::postgres::checks::objects::KnownNames;
use crate::component::service_parameters::built_in_table;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::objects::{PostgresDatabase, PostgresInstance, PostgresUser};

/// The connections that are left for superusers, Patroni, backups and monitoring.
const RESERVED_CONNECTIONS: u64 = 10;

/// The settable parameters whose changes PostgreSQL reports to clients, each with the first major
/// version that does so.
const REPORTED_PARAMETERS: [(&str, u32); 10] = [
    ("application_name", 14),
    ("client_encoding", 14),
    ("datestyle", 14),
    ("default_transaction_read_only", 14),
    ("intervalstyle", 14),
    ("scram_iterations", 16),
    ("search_path", 18),
    ("session_authorization", 14),
    ("standard_conforming_strings", 14),
    ("timezone", 14),
];

/// Returns whether each database has a second pool, which leads to the replicas.
fn has_read_pools(inventory: &Inventory) -> bool {
    inventory.setting("pgbouncer.read_pools").and_then(Json::as_bool) == Some(true)
}

/// Returns the users that can log in through `PgBouncer`.
fn pooled_users(inventory: &Inventory) -> impl Iterator<Item = &PostgresUser> {
    let users = inventory.postgres.user.iter();
    users.filter(|user| user.instance == PostgresInstance::Cluster && user.password.is_some())
}

/// Reports pool settings for a database or user that `PgBouncer` does not serve.
pub(crate) fn unknown_references(inventory: &Inventory) -> Vec<Problem> {
    let cluster = PostgresInstance::Cluster;
    let names = pooled_users(inventory).map(|user| user.name.to_string()).collect();
    let users = KnownNames { inventory, instance: cluster, kind: "user", names };
    let mut problems = Vec::new();
    for known in [KnownNames::databases(inventory, cluster), users] {
        let kind = known.kind;
        let table = format!("pgbouncer.{kind}s");
        for (name, _) in built_in_table(inventory, &table).into_iter().flatten() {
            let path = format!("{table}.{name}");
            let is_declared = |user: &PostgresUser| user.instance == cluster && &*user.name == name;
            if kind == "user"
                && !known.names.contains(name)
                && inventory.postgres.user.iter().any(is_declared)
            {
                let message =
                    format!("the user \"{name}\" has no managed password, which PgBouncer requires");
                problems.push(inventory.problem("HAC-E078", &path, message).help("remove these settings"));
            } else if !name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
                || (kind, name.as_str()) == ("database", "pgbouncer")
            {
                let message = format!("pgbouncer.ini cannot have an entry for the {kind} \"{name}\"");
                problems.push(inventory.problem("HAC-E078", &path, message).help("remove these settings"));
            } else {
                problems.extend(known.check(&path, name));
            }
        }
    }
    problems
}

/// The database names that open the admin console of a pooler. Each entry is the pooler's table, its display
/// name and the database name.
const CONSOLES: [(&str, &str, &str); 3] =
    [("pgbouncer", "PgBouncer", "pgbouncer"), ("pgcat", "PgCat", "pgbouncer"), ("pgcat", "PgCat", "pgcat")];

/// Warns about a database that clients cannot reach through a pooler, because its name opens the admin console.
pub(crate) fn console_names(inventory: &Inventory) -> Vec<Problem> {
    let problem = |(index, database): (usize, &PostgresDatabase)| {
        let (_, pooler, name) = CONSOLES.iter().find(|(table, _, name)| {
            database.instance == PostgresInstance::Cluster
                && *database.name == **name
                && inventory.has_built_in(table)
        })?;
        let message =
            format!("{pooler} connects the clients of the database \"{name}\" to its own admin console");
        let help = Hint::set("write", "name", format!("\"{name}_data\""))
            .then("; rename an existing database first with ALTER DATABASE");
        Some(
            inventory
                .problem("HAC-W420", &format!("postgres.database[{index}].name"), message)
                .warning()
                .help(help),
        )
    };
    inventory.postgres.database.iter().enumerate().filter_map(problem).collect()
}

/// Rejects tracked parameters that PostgreSQL does not report, because `PgBouncer` would accept them
/// from clients and never apply them.
pub(crate) fn untrackable_parameters(inventory: &Inventory) -> Vec<Problem> {
    let parameters = built_in_table(inventory, "pgbouncer.parameters");
    let tracked = parameters.and_then(|table| table.get("track_extra_parameters")?.as_str());
    let major = *inventory.postgres.version;
    let is_reported = |name: &str| {
        REPORTED_PARAMETERS.iter().any(|(known, since)| known.eq_ignore_ascii_case(name) && *since <= major)
    };
    let problem = |name: &str| {
        let message =
            format!("PgBouncer cannot track {name:?}, because PostgreSQL {major} does not report it");
        let problem = inventory.problem("HAC-E078", "pgbouncer.parameters.track_extra_parameters", message);
        problem.help("remove it from the list, and set it with ALTER ROLE or ALTER DATABASE instead")
    };
    let names = tracked.unwrap_or_default().split(',').map(str::trim);
    names.filter(|name| !name.is_empty() && !is_reported(name)).map(problem).collect()
}

/// Warns if all `PgBouncer` instances together can exhaust the connections of the primary.
pub(crate) fn capacity(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.enabled_components().any(|component| component.name == "pgbouncer") {
        return Vec::new();
    }
    let instances: u64 = inventory.hosts().iter().map(|host| u64::from(host.has("pgbouncer"))).sum();
    let total = server_connections(inventory, instances);
    let available = u64::from(inventory.postgres.max_connections).saturating_sub(RESERVED_CONNECTIONS);
    if total <= available {
        return Vec::new();
    }
    let nodes = if instances == 1 { "node" } else { "nodes" };
    let message = format!(
        "PgBouncer on {instances} {nodes} can open {total} connections, and `postgres.max_connections` leaves {available}"
    );
    let help = format!(
        "lower `default_pool_size`, or set max_connections = {} in [postgres]",
        total + RESERVED_CONNECTIONS
    );
    vec![inventory.problem("HAC-W105", "pgbouncer.default_pool_size", message).warning().help(help)]
}

/// Returns the number of server connections if the pools of all instances are full.
///
/// Limits by user and limits by database each give an upper bound, and the lower bound applies.
fn server_connections(inventory: &Inventory, instances: u64) -> u64 {
    // Without a healthy replica, the read pools also connect to the primary.
    let copies = 1 + u64::from(has_read_pools(inventory));
    let limit = |table: &str, name: &str, key: &str| {
        let limit = number(inventory, table, name, key).or_else(|| parameter(inventory, key));
        limit.filter(|limit| *limit > 0).map_or(u64::MAX, |limit| limit.saturating_mul(instances))
    };
    let pools: Vec<(&str, &str, u64)> = pooled_users(inventory)
        .flat_map(|user| {
            databases_of(inventory, user).into_iter().map(move |database| (&*user.name, database))
        })
        .map(|(user, database)| (user, database, pool_size(inventory, user, database) * instances * copies))
        .collect();
    let by_user = pooled_users(inventory).map(|user| {
        let size: u64 = pools.iter().filter(|pool| pool.0 == &*user.name).map(|pool| pool.2).sum();
        let role_limit = user.connection_limit.map_or(u64::MAX, u64::from);
        size.min(limit("users", &user.name, "max_user_connections")).min(role_limit)
    });
    let databases: BTreeSet<&str> = pools.iter().map(|pool| pool.1).collect();
    let by_database = databases.into_iter().map(|database| {
        let size: u64 = pools.iter().filter(|pool| pool.1 == database).map(|pool| pool.2).sum();
        size.min(limit("databases", database, "max_db_connections").saturating_mul(copies))
    });
    by_user.sum::<u64>().min(by_database.sum())
}

/// Returns the databases that `user` owns or has a grant in. Any other user is assumed to use one
/// undeclared database.
fn databases_of<'i>(inventory: &'i Inventory, user: &PostgresUser) -> BTreeSet<&'i str> {
    let postgres = &inventory.postgres;
    let is_own = |role: &str| role == &*user.name || user.member_of.iter().any(|group| &**group == role);
    let owned = postgres.database.iter().filter(|one| one.instance == user.instance && is_own(&one.owner));
    let granted = postgres.grant.iter().filter(|one| one.instance == user.instance && is_own(&one.user));
    let all: BTreeSet<&str> = owned.map(|one| &*one.name).chain(granted.map(|one| &*one.database)).collect();
    if all.is_empty() { [""].into() } else { all }
}

/// Returns the size of one pool on one instance, including its reserve.
fn pool_size(inventory: &Inventory, user: &str, database: &str) -> u64 {
    let own = |key: &str| {
        number(inventory, "users", user, key).or_else(|| number(inventory, "databases", database, key))
    };
    let size = own("pool_size").or_else(|| small_number(inventory.setting("pgbouncer.default_pool_size")?));
    let reserve = own("reserve_pool_size")
        .or_else(|| own("reserve_pool"))
        .or_else(|| parameter(inventory, "reserve_pool_size"));
    size.unwrap_or(0) + reserve.unwrap_or(0)
}

fn number(inventory: &Inventory, table: &str, name: &str, key: &str) -> Option<u64> {
    small_number(&inventory.setting(&format!("pgbouncer.{table}"))?[name][key])
}

fn parameter(inventory: &Inventory, key: &str) -> Option<u64> {
    small_number(&inventory.setting("pgbouncer.parameters")?[key])
}

/// Returns a number that fits in 32 bits. Another rule rejects larger numbers, whose sums could overflow.
fn small_number(value: &Json) -> Option<u64> {
    value.as_u64().filter(|number| u32::try_from(*number).is_ok())
}
