//! Rules for the `parameters` of users and databases.

use std::collections::BTreeMap;

use super::objects::{KnownNames, major_version};
use super::parameters::problem_at_key;
use super::server_parameters;
use crate::base::problem::Problem;
use crate::inventory::product::postgres::objects::PostgresInstance;
use crate::inventory::product::postgres_settings::find;
use crate::inventory::{Inventory, Scalar};

pub(crate) fn errors(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, database) in inventory.postgres.database.iter().enumerate() {
        let path = format!("postgres.database[{index}].parameters");
        problems.extend(check_table(inventory, &path, database.instance, &database.parameters));
    }
    for (index, user) in inventory.postgres.user.iter().enumerate() {
        let path = format!("postgres.user[{index}].parameters");
        problems.extend(check_table(inventory, &path, user.instance, &user.parameters));
        for (database, parameters) in &user.database_parameters {
            let path = format!("postgres.user[{index}].database_parameters.{database}");
            let known = KnownNames::databases(inventory, user.instance).with(&["postgres"]);
            if let Some(mut problem) = known.check(&path, database) {
                // The name is the key, whereas the path locates its value.
                if let Some(key) = inventory.name_of(&path, database) {
                    problem.labels[0].0 = key.span;
                }
                problems.push(problem);
            }
            problems.extend(check_table(inventory, &path, user.instance, parameters));
        }
    }
    problems
}

fn check_table(
    inventory: &Inventory,
    table: &str,
    instance: PostgresInstance,
    parameters: &BTreeMap<String, Scalar>,
) -> Vec<Problem> {
    let major = major_version(inventory, instance);
    let check = |(name, value): (&String, &Scalar)| {
        let (path, text) = (format!("{table}.{name}"), value.to_string());
        let (reason, help) =
            if find(name, major).is_some_and(|setting| !["user", "superuser"].contains(&setting.context)) {
                (
                    "cannot be set for a role or database",
                    "remove it here; server-wide parameters belong in [postgres.parameters]",
                )
            } else if parameters.keys().any(|other| other < name && other.eq_ignore_ascii_case(name)) {
                ("is set twice", "remove one of the spellings")
            } else if text.trim().is_empty() && name.to_lowercase().ends_with("_preload_libraries") {
                ("cannot be empty, because every login would then fail", "remove the parameter")
            } else {
                return server_parameters::check(inventory, &path, (name, &serde_json::json!(value)), major);
            };
        Some(
            problem_at_key(inventory, "HAC-E191", &path, name, format!("the parameter {name} {reason}"))
                .help(help),
        )
    };
    parameters.iter().filter_map(check).collect()
}
