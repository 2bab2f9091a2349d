//! Reports replication slots in `status`: those whose consumer is lagging, and the logical slots
//! that Patroni would drop. The submodules add the server certificate and the collation versions.

mod certificate;
mod collations;

use crate::facts::{Fact, Needs};
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// The query for the WAL that each replication slot retains and its limit, in megabytes. It returns
/// nothing on a standby, whose slots are copies.
const QUERY: &str = "select slot_name, slot_type, wal_status,
    pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn)::bigint >> 20,
    (select setting from pg_settings where name = 'max_slot_wal_keep_size')
    from pg_replication_slots where not temporary and not pg_is_in_recovery()";

const UPGRADE_SLOT_PREFIX: &str = "hacluster_upgrade_";

fn probe_script(inventory: &Inventory) -> String {
    let port = inventory.postgres.port;
    format!("cd / && runuser -u postgres -- psql -p {port} -AtXqc \"{QUERY}\" 2>/dev/null || :")
}

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("patroni") {
        needs.queries.insert(probe_script(inventory));
        certificate::add_needs(inventory, needs);
        collations::add_needs(inventory, needs);
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let (mut section, mut undeclared, mut has_upgrade_copy) = (StatusSection::default(), Vec::new(), false);
    let is_declared = |name: &str| cluster.inventory.postgres.slot.iter().any(|slot| *slot.name == *name);
    let script = probe_script(cluster.inventory);
    for host in cluster.hosts_with_role("patroni") {
        let fact = cluster.facts.get(&host.name).and_then(|facts| facts.query_outputs.get(&script));
        let Some(Fact::Present(output)) = fact else { continue };
        for slot in output.lines().filter_map(SlotUsage::parse) {
            section.findings.problems.extend(slot.lag_warning());
            // A subscription creates its own `pg_` slots during the initial synchronization.
            if slot.name.starts_with(UPGRADE_SLOT_PREFIX) {
                has_upgrade_copy = true;
            } else if slot.is_logical && !is_declared(slot.name) && !slot.name.starts_with("pg_") {
                undeclared.push(slot.name);
            }
        }
    }
    if has_upgrade_copy {
        let text =
            "a copy for another major version receives all writes, until `hacluster upgrade --discard`";
        section.lines.push(("online upgrade", text.to_owned(), LineSeverity::Normal));
    }
    if !undeclared.is_empty() {
        let names = undeclared.join(", ");
        let text = format!(
            "{names}: not declared in [[postgres.slot]], so each slot is dropped when its consumer disconnects"
        );
        section.lines.push(("logical slots", text, LineSeverity::Warning));
    }
    certificate::add_expiry(cluster, &mut section);
    collations::add_mismatches(cluster, &mut section);
    section
}

#[derive(Debug, Clone, Copy)]
struct SlotUsage<'a> {
    name: &'a str,
    is_logical: bool,
    is_lost: bool,
    /// The retained WAL in megabytes.
    retained_mb: u64,
    /// The limit on retained WAL in megabytes, or `None` if there is no limit.
    limit_mb: Option<u64>,
}

impl<'a> SlotUsage<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let [name, kind, state, retained_mb, limit_mb] =
            line.split('|').collect::<Vec<_>>().try_into().ok()?;
        let (retained_mb, limit_mb) = (retained_mb.parse().unwrap_or(0), limit_mb.parse().ok());
        Some(Self { name, is_logical: kind == "logical", is_lost: state == "lost", retained_mb, limit_mb })
    }

    /// Returns a warning if the replication slot is lost or retains half of its WAL limit. Warning
    /// at half leaves the operator time to react.
    fn lag_warning(self) -> Option<String> {
        let Self { name, retained_mb, limit_mb, .. } = self;
        let limit_mb = limit_mb?;
        if self.is_lost {
            return Some(format!(
                "replication slot {name} exceeded its WAL limit of {limit_mb} MB and is lost: its consumer must resynchronize"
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
        let warning = |line: &str| SlotUsage::parse(line).and_then(SlotUsage::lag_warning);
        assert_eq!(warning("feed|logical|reserved|2047|4096"), None);
        assert_eq!(
            warning("feed|logical|extended|2048|4096").unwrap(),
            "replication slot feed retains 2048 of at most 4096 MB of WAL: its consumer is lagging or disconnected"
        );
        assert!(warning("feed|logical|lost||4096").unwrap().contains("must resynchronize"));
        assert_eq!(warning("node3|physical|reserved|99999|-1"), None, "there is no limit");
        assert_eq!(warning("psql: error"), None);
    }
}
