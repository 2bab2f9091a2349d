//! Rules for the PostgreSQL users and databases that the inventory declares.

use std::collections::BTreeMap;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::objects::{PostgresDatabase, PostgresInstance, PostgresUser};
use crate::inventory::suggest::existing_names;
use crate::secrets::BUILTIN_SECRETS;

/// The names that a declared user may not have, each with the reason. They are SQL or `pg_hba.conf`
/// keywords, or roles that hacluster and Patroni manage.
const RESERVED_USERS: &[(&str, &str)] = &[
    ("postgres", "it is the superuser, which Patroni manages"),
    ("replicator", "it is the replication user, which Patroni manages"),
    ("rewind_user", "it is the pg_rewind user, which Patroni manages"),
    ("public", "in SQL it means all roles"),
    ("none", "in SQL it means no role"),
    ("all", "in pg_hba rules it means every user"),
];
const RESERVED_DATABASES: &[(&str, &str)] = &[
    ("postgres", "it always exists, and hacluster connects to it"),
    ("template0", "it is a template for new databases"),
    ("template1", "it is a template for new databases"),
    ("replication", "in pg_hba rules it matches replication connections"),
    ("all", "in pg_hba rules it means every database"),
    ("sameuser", "in pg_hba rules it means the database named after the user"),
    ("samerole", "in pg_hba rules it means a database named after one of the user's roles"),
];
/// The predefined PostgreSQL roles that `member_of` accepts.
const PREDEFINED_ROLES: &[&str] = &[
    "pg_checkpoint",
    "pg_create_subscription",
    "pg_execute_server_program",
    "pg_maintain",
    "pg_monitor",
    "pg_read_all_data",
    "pg_read_all_settings",
    "pg_read_all_stats",
    "pg_read_server_files",
    "pg_signal_backend",
    "pg_stat_scan_tables",
    "pg_use_reserved_connections",
    "pg_write_all_data",
    "pg_write_server_files",
];

/// A user or database name, with its server and the key path that declares it.
struct DeclaredName {
    instance: PostgresInstance,
    name: String,
    path: String,
}

fn users(inventory: &Inventory) -> Vec<DeclaredName> {
    let users = inventory.postgres.user.iter().enumerate();
    let named = |(index, user): (usize, &PostgresUser)| DeclaredName {
        instance: user.instance,
        name: user.name.to_string(),
        path: format!("postgres.user[{index}].name"),
    };
    timescaledb_name(inventory, "timescaledb.owner").chain(users.map(named)).collect()
}

fn databases(inventory: &Inventory) -> Vec<DeclaredName> {
    let databases = inventory.postgres.database.iter().enumerate();
    let named = |(index, one): (usize, &PostgresDatabase)| DeclaredName {
        instance: one.instance,
        name: one.name.to_string(),
        path: format!("postgres.database[{index}].name"),
    };
    timescaledb_name(inventory, "timescaledb.database").chain(databases.map(named)).collect()
}

/// Returns the user or database that `[timescaledb]` creates through the key at `path`.
fn timescaledb_name(inventory: &Inventory, path: &str) -> impl Iterator<Item = DeclaredName> {
    let name = inventory.setting(path).and_then(|name| name.as_str());
    let named = name.map(|name| DeclaredName {
        instance: PostgresInstance::Timescaledb,
        name: name.to_owned(),
        path: path.to_owned(),
    });
    named.into_iter()
}

pub(crate) fn duplicates(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (kind, names) in [("user", users(inventory)), ("database", databases(inventory))] {
        let mut seen: BTreeMap<(&str, String), String> = BTreeMap::new();
        for DeclaredName { instance, name, path } in names {
            let Some(first) = seen.insert((instance.as_str(), name.clone()), path.clone()) else { continue };
            let message = format!("the {kind} \"{name}\" is declared twice");
            let problem = inventory.problem("HAC-E032", &path, message).label("declared again here");
            let first = inventory.span(&first);
            problems.push(problem.also(first, "first declared here").help("remove one of the declarations"));
        }
    }
    problems
}

pub(crate) fn reserved(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    let kinds = [
        ("a user name", users(inventory), RESERVED_USERS),
        ("a database name", databases(inventory), RESERVED_DATABASES),
    ];
    for (kind, names, reserved) in kinds {
        for DeclaredName { name, path, .. } in names {
            let system = (reserved == RESERVED_USERS && name.starts_with("pg_"))
                .then_some("PostgreSQL reserves the prefix pg_");
            let known = reserved.iter().find(|(word, _)| *word == name).map(|(_, reason)| *reason);
            let Some(reason) = known.or(system) else { continue };
            let message = format!("\"{name}\" cannot be {kind}: {reason}");
            let other = name.trim_start_matches("pg_");
            problems.push(
                inventory
                    .problem("HAC-E033", &path, message)
                    .help(Hint::replace("write for example", format!("\"app-{other}\""))),
            );
        }
    }
    problems
}

/// The users or databases of one server to which other keys may refer.
pub(crate) struct KnownNames<'i> {
    pub(crate) inventory: &'i Inventory,
    pub(crate) instance: PostgresInstance,
    /// Either "user" or "database".
    pub(crate) kind: &'static str,
    pub(crate) names: Vec<String>,
}

impl<'i> KnownNames<'i> {
    pub(crate) fn users(inventory: &'i Inventory, instance: PostgresInstance) -> Self {
        Self { inventory, instance, kind: "user", names: names_on_server(users(inventory), instance) }
    }

    pub(crate) fn databases(inventory: &'i Inventory, instance: PostgresInstance) -> Self {
        Self { inventory, instance, kind: "database", names: names_on_server(databases(inventory), instance) }
    }

    /// Adds names that exist without being declared.
    pub(crate) fn with(mut self, built_in: &[&str]) -> Self {
        self.names.extend(built_in.iter().map(|name| (*name).to_owned()));
        self
    }

    /// Returns a problem at `path` if `name` is not known.
    pub(crate) fn check(&self, path: &str, name: &str) -> Option<Problem> {
        let Self { inventory, instance, kind, names } = self;
        if names.iter().any(|other| other == name) {
            return None;
        }
        let mut advice = format!("add a [[postgres.{kind}]] table with name = {name:?}");
        if *instance != PostgresInstance::Cluster {
            advice.push_str(&format!(" and instance = \"{instance}\""));
        }
        let known: Vec<&str> = names.iter().map(String::as_str).collect();
        let help = existing_names(name, &known, &advice);
        let message = format!("the {kind} \"{name}\" is not declared in the inventory");
        Some(inventory.problem("HAC-E043", path, message).help(help))
    }
}

fn names_on_server(list: Vec<DeclaredName>, instance: PostgresInstance) -> Vec<String> {
    list.into_iter().filter(|one| one.instance == instance).map(|one| one.name).collect()
}

/// Returns the major version of PostgreSQL that `instance` runs.
pub(super) fn major_version(inventory: &Inventory, instance: PostgresInstance) -> u32 {
    let own = inventory.setting("timescaledb.version").filter(|_| instance == PostgresInstance::Timescaledb);
    own.and_then(|version| version.as_u64()?.try_into().ok()).unwrap_or(*inventory.postgres.version)
}

pub(crate) fn unknown_references(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let mut problems = Vec::new();
    for (index, user) in postgres.user.iter().enumerate() {
        let known = KnownNames::users(inventory, user.instance).with(PREDEFINED_ROLES);
        for (position, group) in user.member_of.iter().enumerate() {
            problems.extend(known.check(&format!("postgres.user[{index}].member_of[{position}]"), group));
        }
    }
    for (index, database) in postgres.database.iter().enumerate() {
        let known = KnownNames::users(inventory, database.instance).with(&["postgres"]);
        problems.extend(known.check(&format!("postgres.database[{index}].owner"), &database.owner));
    }
    for (index, grant) in postgres.grant.iter().enumerate() {
        let path = |key: &str| format!("postgres.grant[{index}].{key}");
        problems.extend(KnownNames::users(inventory, grant.instance).check(&path("user"), &grant.user));
        let databases = KnownNames::databases(inventory, grant.instance);
        problems.extend(databases.check(&path("database"), &grant.database));
    }
    problems
}

fn groups(user: &PostgresUser) -> impl Iterator<Item = &str> {
    user.member_of.iter().map(|group| &**group)
}

/// Reports roles that are directly or indirectly members of themselves.
pub(crate) fn membership_cycles(inventory: &Inventory) -> Vec<Problem> {
    let users = &inventory.postgres.user;
    let mut problems = Vec::new();
    for (index, user) in users.iter().enumerate() {
        let (mut pending, mut seen): (Vec<&str>, Vec<&str>) = (vec![&user.name], Vec::new());
        while let Some(name) = pending.pop() {
            let same = |other: &&PostgresUser| other.instance == user.instance && &*other.name == name;
            let groups = users.iter().filter(same).flat_map(groups);
            let new: Vec<&str> = groups.filter(|group| !seen.contains(group)).collect();
            seen.extend(&new);
            pending.extend(new);
        }
        if seen.contains(&&*user.name) {
            let through: Vec<String> = groups(user).map(|group| format!("\"{group}\"")).collect();
            let message =
                format!("\"{}\" is a member of {}, and therefore of itself", user.name, through.join(", "));
            let path = format!("postgres.user[{index}].member_of");
            problems.push(
                inventory
                    .problem("HAC-E043", &path, message)
                    .help("remove one membership to break the cycle"),
            );
        }
    }
    problems
}

/// Reports password secrets that are built in, shared by two users, or ruled out by another key.
pub(crate) fn passwords(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    let users = &inventory.postgres.user;
    // Skip a user that is declared twice, because the `duplicates` rule already reports it.
    let is_duplicate = |one: usize, other: usize| {
        users[one].name == users[other].name && users[one].instance == users[other].instance
    };
    for (index, user) in users.iter().enumerate() {
        let Some(secret) = &user.password else { continue };
        let path = format!("postgres.user[{index}].password");
        let path = if inventory.is_written(&path) { path } else { format!("postgres.user[{index}].name") };
        let problem = |message: String| inventory.problem("HAC-E061", &path, message);
        if BUILTIN_SECRETS.contains(&secret.name()) {
            let message = format!("{secret} is a built-in secret of the cluster");
            problems.push(problem(message).help("omit `password` to give the user a separate secret"));
        } else if !user.set_password {
            let message = format!("\"{}\" has a password, but set_password is false", user.name);
            problems.push(problem(message).help("remove either `password` or set_password = false"));
        } else if !user.login {
            let message = format!("\"{}\" has a password, but login is false", user.name);
            problems.push(problem(message).help("remove either `password` or login = false"));
        } else if let Some(first) =
            seen.insert(secret.to_string(), index).filter(|first| !is_duplicate(*first, index))
        {
            let message = format!("{secret} is the password of two users");
            let first = inventory.span(&format!("postgres.user[{first}]"));
            problems.push(
                problem(message).also(first, "the first user").help("use a separate secret for each user"),
            );
        }
    }
    problems
}
