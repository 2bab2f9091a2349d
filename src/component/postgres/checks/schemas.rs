//! Rules for `[[postgres.schema]]`.

use std::collections::BTreeMap;

use super::objects::{database_names, undeclared_name, user_names};
use crate::base::problem::Problem;
use crate::inventory::Inventory;

pub(crate) fn errors(inventory: &Inventory) -> Vec<Problem> {
    let (mut problems, mut seen) = (Vec::new(), BTreeMap::new());
    for (index, schema) in inventory.postgres.schema.iter().enumerate() {
        let path = |key: &str| format!("postgres.schema[{index}].{key}");
        let (name, instance) = (&*schema.name, schema.instance);
        if name.starts_with("pg_") || name == "information_schema" {
            let message =
                format!("{name:?} cannot be a schema name: PostgreSQL reserves it for system schemas");
            problems.push(inventory.problem("HAC-E033", &path("name"), message).help("choose another name"));
        }
        if let Some(first) = seen.insert((instance.as_str(), &schema.database, name), path("name")) {
            let problem = inventory.problem(
                "HAC-E032",
                &path("name"),
                format!("the schema {name:?} is declared twice"),
            );
            problems.push(
                problem
                    .also(inventory.span(&first), "first declared here")
                    .help("remove one of the declarations"),
            );
        }
        let databases = database_names(inventory, instance);
        problems.extend(undeclared_name(
            inventory,
            &path("database"),
            "database",
            (instance, &schema.database),
            &databases,
        ));
        if let Some(owner) = schema.owner.as_deref().filter(|owner| *owner != "postgres") {
            let users = user_names(inventory, instance);
            problems.extend(undeclared_name(inventory, &path("owner"), "user", (instance, owner), &users));
        }
    }
    problems
}
