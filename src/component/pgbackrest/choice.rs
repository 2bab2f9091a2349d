//! The rule that a database has backups, unless the inventory declines them.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::{Inventory, OPEN_CHOICE};

/// Requires `[backup]`, because no place for the backups suits everyone.
pub(crate) fn missing_table(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let is_open = inventory.postgres.enabled.on() && !inventory.is_written("backup");
    let problem = |name: &String| {
        let help = Hint::from(format!("add [backup] with host = \"{name}\""))
            .then(", with repository = \"s3\" for a bucket, or with enabled = false");
        inventory.problem(OPEN_CHOICE, "postgres", "the database has no backups").help(help)
    };
    hosts
        .iter()
        .rfind(|host| is_open && host.has("patroni"))
        .map(|host| problem(&host.name))
        .into_iter()
        .collect()
}
