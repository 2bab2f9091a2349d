//! Checks that the `of` key of a user, database, grant or `pg_hba` rule names an enabled server.

use crate::inventory::component::wants;
use crate::inventory::{Inventory, Of};
use crate::problem::Problem;

pub(super) fn disabled_servers(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let lists: [(&str, Vec<Of>); 4] = [
        ("user", postgres.user.iter().map(|item| item.of).collect()),
        ("database", postgres.database.iter().map(|item| item.of).collect()),
        ("grant", postgres.grant.iter().map(|item| item.of).collect()),
        ("hba", postgres.hba.iter().map(|item| item.of).collect()),
    ];
    let all = lists
        .iter()
        .flat_map(|(list, servers)| servers.iter().enumerate().map(move |(index, of)| (list, index, of)));
    let orphaned = all.filter(|(.., of)| **of != Of::Cluster && !wants(inventory, of.as_str()));
    let problem = |(list, index, of): (&&str, usize, &Of)| {
        let message = format!("`of` refers to the PostgreSQL server of [{of}], which is not enabled");
        let help = format!("add the table [{of}], or remove the line `of`");
        inventory.problem("HAC-E043", &format!("postgres.{list}[{index}].of"), message).help(help)
    };
    orphaned.map(problem).collect()
}
