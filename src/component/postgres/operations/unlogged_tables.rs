//! Finds the unlogged tables that have rows. Replicas do not receive those rows, so they are lost whenever the
//! primary moves.

use std::collections::BTreeMap;

use crate::exec::probe_all;
use crate::facts::services::sql::{SqlError, SqlQuery};
use crate::facts::{Facts, Needs, View};
use crate::inventory::Inventory;
use crate::playbook::group::GroupId;
use crate::project::cluster::Cluster;
use crate::transport::Prober;

const MAX_LISTED: usize = 5;

fn query(inventory: &Inventory) -> SqlQuery {
    let text = include_str!("../../../../templates/patroni/unlogged_tables.sql");
    SqlQuery::new(&inventory.postgres.port.to_string(), text).in_each_database()
}

pub(crate) fn needs(inventory: &Inventory) -> Needs {
    let mut needs = Needs::default();
    needs.services.add_sql(&query(inventory));
    needs
}

/// Returns the tables as `DATABASE.SCHEMA.TABLE`. A replica and a server that accepts no connections have none.
pub(crate) fn names(inventory: &Inventory, facts: &Facts) -> Result<Vec<String>, String> {
    let Some(result) = facts.services.sql.get(&query(inventory)) else { return Ok(Vec::new()) };
    let names: Vec<String> =
        result.rows.iter().filter_map(|row| row["name"].as_str()).map(str::to_owned).collect();
    match result.error.as_ref().filter(|_| names.is_empty()) {
        Some(SqlError::TimedOut) => Err("the query timed out".to_owned()),
        Some(SqlError::Failed(why)) => Err(why.clone()),
        Some(SqlError::NoSession) | None => Ok(names),
    }
}

/// Fails if a planned move of the primary could lose rows, and the inventory does not accept that.
pub(crate) async fn check_move(
    cluster: &Cluster,
    view: &View,
    probers: &BTreeMap<String, Prober>,
) -> Result<(), String> {
    let inventory = &cluster.inventory;
    let primary = GroupId::PATRONI.leader_host(view).filter(|_| !inventory.postgres.discard_unlogged_tables);
    let Some(primary) = primary else { return Ok(()) };
    let probed = probe_all(probers, &needs(inventory).on(&[&primary]), &()).await;
    let facts = probed.ok.get(&primary).ok_or_else(|| format!("{primary} does not respond"));
    let problem = match facts.and_then(|facts| names(inventory, facts)) {
        Ok(names) if names.is_empty() => return Ok(()),
        Ok(names) => {
            let more = names.len().saturating_sub(MAX_LISTED);
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            let listed = names[..names.len().min(MAX_LISTED)].join(", ");
            format!("moving the primary would empty the unlogged tables {listed}{more}")
        }
        Err(why) => format!("cannot check for unlogged tables, which moving the primary would empty: {why}"),
    };
    Err(format!(
        "{problem}; keep their rows with `ALTER TABLE ... SET LOGGED`, or set `discard_unlogged_tables = true` in [postgres]"
    ))
}
