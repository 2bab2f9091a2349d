//! Rules for declared extensions and their packages.

use super::parameters::problem_at_key;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::server::Server;

const CODE: &str = "HAC-E182";

/// Names of projects and packages, each with the name of its extension.
const MISNOMERS: [(&str, &str); 5] = [
    ("pgvector", "vector"),
    ("cron", "pg_cron"),
    ("partman", "pg_partman"),
    ("repack", "pg_repack"),
    ("pg_audit", "pgaudit"),
];

pub(crate) fn names_and_databases(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, database) in inventory.postgres.database.iter().enumerate() {
        for (position, name) in database.extensions.iter().enumerate() {
            let path = format!("postgres.database[{index}].extensions[{position}]");
            if let Some((_, right)) = MISNOMERS.iter().find(|(wrong, _)| *wrong == &**name) {
                let message = format!("the extension of {name} is named {right}");
                problems.push(
                    inventory
                        .problem(CODE, &path, message)
                        .help(Hint::replace("write", format!("{right:?}"))),
                );
            } else if &**name == "pg_cron" {
                let server = Server::of(inventory, database.instance);
                problems.extend(misplaced_scheduler(inventory, &server, &database.name, &path));
            }
        }
    }
    problems
}

/// Reports `pg_cron` in a database other than the one in which its scheduler runs.
fn misplaced_scheduler(
    inventory: &Inventory,
    server: &Server<'_>,
    database: &str,
    path: &str,
) -> Option<Problem> {
    let configured = server.parameters.get("cron.database_name").map(String::as_str);
    let home = configured.or_else(|| server.databases_with("pg_cron").first().copied())?;
    (home != database).then(|| {
        let message = format!("pg_cron can exist in only one database, and cron.database_name is {home}");
        let help = format!(
            "declare pg_cron only in {home}; cron.schedule_in_database() runs jobs in other databases"
        );
        inventory.problem(CODE, path, message).help(help)
    })
}

pub(crate) fn packages(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let mut problems = Vec::new();
    for (extension, packages) in &postgres.extension_packages {
        let path = format!("postgres.extension_packages.{extension}");
        let mut declared = postgres.database.iter().flat_map(|database| &database.extensions);
        let is_implied = extension == "timescaledb" && postgres.timescaledb;
        if !is_implied && !declared.any(|name| **name == **extension) {
            let message = format!("no database declares the extension {extension:?}");
            let help = "add it to `extensions` in a [[postgres.database]], or remove the line";
            problems.push(problem_at_key(inventory, CODE, &path, extension, message).help(help));
        }
        for package in packages.iter().filter(|package| !is_package_name(&package.replace("VERSION", "0"))) {
            let message = format!("{:?} is not the name of a Debian package", &**package);
            problems.push(
                inventory
                    .problem(CODE, &path, message)
                    .help("write a name such as \"postgresql-VERSION-hll\""),
            );
        }
    }
    problems
}

/// Returns whether apt reads `name` as a package to install. A final `-` would remove the package.
fn is_package_name(name: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    name.starts_with(is_alphanumeric)
        && !name.ends_with('-')
        && name.chars().all(|c| is_alphanumeric(c) || "+-.".contains(c))
}
