//! Rules for `[[postgres.schema]]`.

use std::collections::BTreeMap;

use super::objects::KnownNames;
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
        let databases = KnownNames::databases(inventory, instance);
        problems.extend(databases.check(&path("database"), &schema.database));
        if let Some(owner) = schema.owner.as_deref().filter(|owner| *owner != "postgres") {
            problems.extend(KnownNames::users(inventory, instance).check(&path("owner"), owner));
        }
    }
    problems
}
