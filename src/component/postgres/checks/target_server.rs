//! Checks that the `instance` key of a user, database, grant or `pg_hba` rule names an enabled server.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::component::is_enabled;
use crate::inventory::product::postgres::objects::PostgresInstance;

pub(crate) fn disabled_servers(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let lists: [(&str, Vec<PostgresInstance>); 5] = [
        ("user", postgres.user.iter().map(|item| item.instance).collect()),
        ("database", postgres.database.iter().map(|item| item.instance).collect()),
        ("schema", postgres.schema.iter().map(|item| item.instance).collect()),
        ("grant", postgres.grant.iter().map(|item| item.instance).collect()),
        ("hba", postgres.hba.iter().map(|item| item.instance).collect()),
    ];
    let all = lists.iter().flat_map(|(list, servers)| {
        servers.iter().enumerate().map(move |(index, instance)| (list, index, instance))
    });
    let orphaned = all.filter(|(.., instance)| {
        **instance != PostgresInstance::Cluster && !is_enabled(inventory, instance.as_str())
    });
    let problem = |(list, index, instance): (&&str, usize, &PostgresInstance)| {
        let message =
            format!("`instance` refers to the PostgreSQL server of [{instance}], which is not enabled");
        let help = Hint::remove_line().then(format!(", or add the table [{instance}]"));
        inventory.problem("HAC-E043", &format!("postgres.{list}[{index}].instance"), message).help(help)
    };
    orphaned.map(problem).collect()
}
