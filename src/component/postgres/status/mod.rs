//! Reports replication slots in `status`: those whose consumer is lagging, and the logical slots
//! that a failover would lose. The submodules add the server certificate, the collation versions
//! and the copy of an online upgrade.

mod certificate;
mod collations;
mod upgrade_copy;

use serde::Deserialize;

use crate::base::printed_command::HACLUSTER;
use crate::facts::Needs;
use crate::facts::services::sql::{SqlQuery, SqlResult};
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// The query for the WAL that each replication slot retains and its limit, in megabytes. A standby returns
/// only the names of its logical slots.
const QUERY: &str = "select slot_name as name, slot_type = 'logical' as is_logical,
    wal_status is not distinct from 'lost' and not pg_is_in_recovery() as is_lost,
    case when pg_is_in_recovery() then 0
        else greatest(pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn)::bigint >> 20, 0) end as retained_mb,
    (select nullif(setting::bigint, -1) from pg_settings where name = 'max_slot_wal_keep_size') as limit_mb
    from pg_replication_slots where not temporary and (slot_type = 'logical' or not pg_is_in_recovery())";

const UPGRADE_SLOT_PREFIX: &str = "hacluster_upgrade_";

fn slots_query(inventory: &Inventory) -> SqlQuery {
    SqlQuery::new(&inventory.postgres.port.to_string(), QUERY)
}

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("patroni") {
        needs.services.add_sql(&slots_query(inventory));
        certificate::add_needs(inventory, needs);
        collations::add_needs(inventory, needs);
        upgrade_copy::add_needs(inventory, host, needs);
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let (mut section, mut undeclared) = (StatusSection::default(), Vec::new());
    let is_declared = |name: &str| cluster.inventory.postgres.slot.iter().any(|slot| *slot.name == *name);
    let query = slots_query(cluster.inventory);
    for host in cluster.hosts_with_role("patroni") {
        let result = cluster.facts.get(&host.name).and_then(|facts| facts.services.sql.get(&query));
        for slot in result.into_iter().flat_map(SqlResult::typed_rows::<SlotUsage>) {
            // A member's own line says whether it can catch up, and the primary replaces its lost slot.
            if !cluster.hosts_with_role("patroni").any(|member| {
                member.name.to_lowercase().replace(['-', '.'], "_") == slot.name && slot.is_lost
            }) {
                section.findings.problems.extend(slot.lag_warning());
            }
            // A subscription creates its own `pg_` slots during the initial synchronization.
            let is_internal = slot.name.starts_with(UPGRADE_SLOT_PREFIX) || slot.name.starts_with("pg_");
            if slot.is_logical && !is_declared(&slot.name) && !is_internal {
                undeclared.push(format!("{} on {}", slot.name, host.name));
            }
        }
    }
    upgrade_copy::add_state(cluster, &mut section);
    if !undeclared.is_empty() {
        let names = undeclared.join(", ");
        let text =
            format!("{names}: not declared in [[postgres.slot]], so the next primary will lack such a slot");
        section.lines.push(("logical slots", text, LineSeverity::Warning));
    }
    certificate::add_expiry(cluster, &mut section);
    collations::add_mismatches(cluster, &mut section);
    section
}

#[derive(Debug, Deserialize)]
struct SlotUsage {
    name: String,
    is_logical: bool,
    is_lost: bool,
    /// The retained WAL in megabytes.
    retained_mb: u64,
    /// The limit on retained WAL in megabytes, or `None` if there is no limit.
    limit_mb: Option<u64>,
}

impl SlotUsage {
    /// Returns a warning if the replication slot is lost or retains half of its WAL limit. Warning
    /// at half leaves the operator time to react.
    fn lag_warning(&self) -> Option<String> {
        let Self { name, retained_mb, limit_mb, .. } = self;
        let limit_mb = (*limit_mb)?;
        if self.is_lost {
            return Some(format!(
                "replication slot {name} exceeded its WAL limit of {limit_mb} MB and is lost: its consumer must resynchronize; \
                 first run `{HACLUSTER} psql -c \"select pg_drop_replication_slot('{name}')\"`, after which Patroni \
                 creates a declared slot again and may restart the replicas"
            ));
        }
        let message = || {
            format!(
                "replication slot {name} retains {retained_mb} of at most {limit_mb} MB of WAL: its consumer is lagging or disconnected"
            )
        };
        (retained_mb * 2 >= limit_mb).then(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lagging_consumer_is_reported_at_half_of_the_limit() {
        let warning = |is_lost, retained_mb, limit_mb| {
            SlotUsage { name: "feed".to_owned(), is_logical: true, is_lost, retained_mb, limit_mb }
                .lag_warning()
        };
        assert_eq!(warning(false, 2047, Some(4096)), None);
        assert_eq!(
            warning(false, 2048, Some(4096)).unwrap(),
            "replication slot feed retains 2048 of at most 4096 MB of WAL: its consumer is lagging or disconnected"
        );
        assert!(warning(true, 0, Some(4096)).unwrap().contains("must resynchronize"));
        assert_eq!(warning(false, 99999, None), None, "there is no limit");
    }
}
