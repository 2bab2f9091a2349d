//! Owns the rules about users and databases inside `PostgreSQL`.
//! Must not know what is granted, nor who may connect from where.

use std::collections::BTreeMap;

use crate::inventory::suggest::nearest;
use crate::inventory::{Inventory, Of, PostgresDatabase, PostgresUser};
use crate::problem::Problem;
use crate::secrets::BUILTIN_SECRETS;

/// Roles that hacluster and Patroni keep, and words that mean other things.
const RESERVED_USERS: &[(&str, &str)] = &[
    ("postgres", "it is the superuser, which Patroni keeps"),
    ("replicator", "replicas log in as it, and Patroni keeps it"),
    ("rewind_user", "pg_rewind logs in as it, and Patroni keeps it"),
    ("public", "in SQL it means everybody"),
    ("none", "in SQL it means nobody"),
    ("all", "in pg_hba rules it means every user"),
];
const RESERVED_DATABASES: &[(&str, &str)] = &[
    ("postgres", "every cluster has it, and hacluster logs in there"),
    ("template0", "new databases are copies of it"),
    ("template1", "new databases are copies of it"),
    ("replication", "in pg_hba rules it means no database"),
    ("all", "in pg_hba rules it means every database"),
    ("sameuser", "in pg_hba rules it means the user's own"),
    ("samerole", "in pg_hba rules it means one of a role"),
];
/// Roles that `PostgreSQL` has for members.
const PREDEFINED: &[&str] = &[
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

/// A name inside one `PostgreSQL`, and where it stands.
struct Named {
    of: Of,
    name: String,
    path: String,
}

fn users(inventory: &Inventory) -> Vec<Named> {
    let users = inventory.postgres.user.iter().enumerate();
    let named = |(at, user): (usize, &PostgresUser)| Named {
        of: user.of,
        name: user.name.to_string(),
        path: format!("postgres.user[{at}].name"),
    };
    brought(inventory, "timescaledb.owner").chain(users.map(named)).collect()
}

fn databases(inventory: &Inventory) -> Vec<Named> {
    let databases = inventory.postgres.database.iter().enumerate();
    let named = |(at, one): (usize, &PostgresDatabase)| Named {
        of: one.of,
        name: one.name.to_string(),
        path: format!("postgres.database[{at}].name"),
    };
    brought(inventory, "timescaledb.database").chain(databases.map(named)).collect()
}

/// What `[timescaledb]` makes by itself.
fn brought(inventory: &Inventory, path: &str) -> impl Iterator<Item = Named> {
    let name = inventory.setting(path).and_then(|name| name.as_str());
    let named = name.map(|name| Named { of: Of::Timescaledb, name: name.to_owned(), path: path.to_owned() });
    named.into_iter()
}

pub(super) fn duplicates(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (what, names) in [("user", users(inventory)), ("database", databases(inventory))] {
        let mut seen: BTreeMap<(&str, String), String> = BTreeMap::new();
        for Named { of, name, path } in names {
            let Some(first) = seen.insert((of.as_str(), name.clone()), path.clone()) else { continue };
            let message = format!("the {what} \"{name}\" is declared twice");
            let problem = inventory.problem("HAC-E032", &path, message).says("here again");
            let first = inventory.span(&first);
            problems.push(problem.also(first, "first here").help("keep one of them"));
        }
    }
    problems
}

pub(super) fn reserved(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    let kinds = [
        ("a user's name", users(inventory), RESERVED_USERS),
        ("a database's name", databases(inventory), RESERVED_DATABASES),
    ];
    for (what, names, reserved) in kinds {
        for Named { name, path, .. } in names {
            let system = name.starts_with("pg_").then_some("pg_ begins the names of PostgreSQL itself");
            let known = reserved.iter().find(|(word, _)| *word == name).map(|(_, why)| *why);
            let Some(why) = known.or(system) else { continue };
            let message = format!("\"{name}\" cannot be {what}: {why}");
            let other = name.trim_start_matches("pg_");
            problems.push(
                inventory
                    .problem("HAC-E033", &path, message)
                    .help(format!("write for example \"app-{other}\"")),
            );
        }
    }
    problems
}

/// What stands in for a name that nobody declared.
pub(super) fn unknown(
    inventory: &Inventory,
    path: &str,
    what: &str,
    (of, name): (Of, &str),
    known: &[String],
) -> Option<Problem> {
    if known.iter().any(|other| other == name) {
        return None;
    }
    let help = match nearest(name, known.iter().map(String::as_str)) {
        Some(near) => format!("did you mean \"{near}\"?"),
        None if of == Of::Cluster => {
            format!("declare it: [[postgres.{what}]] with a line name = \"{name}\"")
        }
        None => format!("declare it: [[postgres.{what}]] with name = \"{name}\" and of = \"{of}\""),
    };
    Some(
        inventory.problem("HAC-E043", path, format!("there is no {what} \"{name}\" in this file")).help(help),
    )
}

fn names(list: Vec<Named>, of: Of) -> Vec<String> {
    list.into_iter().filter(|one| one.of == of).map(|one| one.name).collect()
}

pub(super) fn user_names(inventory: &Inventory, of: Of) -> Vec<String> {
    names(users(inventory), of)
}

pub(super) fn database_names(inventory: &Inventory, of: Of) -> Vec<String> {
    names(databases(inventory), of)
}

pub(super) fn references(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let users = |of: Of| user_names(inventory, of);
    let with = |of: Of, more: &[&str]| -> Vec<String> {
        users(of).into_iter().chain(more.iter().map(|name| (*name).to_owned())).collect()
    };
    let mut problems = Vec::new();
    for (at, user) in postgres.user.iter().enumerate() {
        for (index, group) in user.member_of.iter().enumerate() {
            let path = format!("postgres.user[{at}].member_of[{index}]");
            problems.extend(unknown(inventory, &path, "user", (user.of, group), &with(user.of, PREDEFINED)));
        }
    }
    for (at, database) in postgres.database.iter().enumerate() {
        let path = format!("postgres.database[{at}].owner");
        problems.extend(unknown(
            inventory,
            &path,
            "user",
            (database.of, &database.owner),
            &with(database.of, &["postgres"]),
        ));
    }
    for (at, grant) in postgres.grant.iter().enumerate() {
        let path = |key: &str| format!("postgres.grant[{at}].{key}");
        problems.extend(unknown(inventory, &path("user"), "user", (grant.of, &grant.user), &users(grant.of)));
        let databases = database_names(inventory, grant.of);
        let database = (grant.of, &*grant.database);
        problems.extend(unknown(inventory, &path("database"), "database", database, &databases));
    }
    problems
}

fn groups(user: &PostgresUser) -> impl Iterator<Item = &str> {
    user.member_of.iter().map(|group| &**group)
}

/// A role that would be a member of itself, by any way.
pub(super) fn membership(inventory: &Inventory) -> Vec<Problem> {
    let users = &inventory.postgres.user;
    let mut problems = Vec::new();
    for (at, user) in users.iter().enumerate() {
        let (mut open, mut seen): (Vec<&str>, Vec<&str>) = (vec![&user.name], Vec::new());
        while let Some(name) = open.pop() {
            let same = |other: &&PostgresUser| other.of == user.of && &*other.name == name;
            let groups = users.iter().filter(same).flat_map(groups);
            let new: Vec<&str> = groups.filter(|group| !seen.contains(group)).collect();
            seen.extend(&new);
            open.extend(new);
        }
        if seen.contains(&&*user.name) {
            let through: Vec<String> = groups(user).map(|group| format!("\"{group}\"")).collect();
            let message =
                format!("\"{}\" is a member of {}, and so of itself", user.name, through.join(", "));
            let path = format!("postgres.user[{at}].member_of");
            problems
                .push(inventory.problem("HAC-E043", &path, message).help("take one role out of the circle"));
        }
    }
    problems
}

/// A password is one user's, and none that the cluster has for itself.
pub(super) fn passwords(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    let users = &inventory.postgres.user;
    // One that is declared twice is told of already.
    let twice =
        |one: usize, other: usize| users[one].name == users[other].name && users[one].of == users[other].of;
    for (at, user) in users.iter().enumerate() {
        let Some(secret) = &user.password else { continue };
        let path = format!("postgres.user[{at}].password");
        let path = if inventory.is_written(&path) { path } else { format!("postgres.user[{at}].name") };
        let problem = |message: String| inventory.problem("HAC-E061", &path, message);
        if BUILTIN_SECRETS.contains(&secret.name()) {
            let message = format!("{secret} is a password of the cluster itself");
            problems.push(problem(message).help("leave the line out: the user then gets one of its own"));
        } else if !user.set_password {
            let message = format!("\"{}\" keeps the password that it has, and names one", user.name);
            problems.push(problem(message).help("remove one of password and set_password = false"));
        } else if !user.login {
            let message = format!("\"{}\" may not log in, and has a password", user.name);
            problems.push(problem(message).help("remove one of password and login = false"));
        } else if let Some(first) = seen.insert(secret.to_string(), at).filter(|first| !twice(*first, at)) {
            let message = format!("{secret} is the password of two users");
            let first = inventory.span(&format!("postgres.user[{first}]"));
            problems.push(problem(message).also(first, "the first one").help("name another secret"));
        }
    }
    problems
}
