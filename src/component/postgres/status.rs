//! Reports replication slots in `status`: those whose consumer is lagging, and the logical slots
//! that Patroni would drop.

use crate::facts::{Fact, Needs};
use crate::inventory::{Host, Inventory};
use crate::report::section::{Cluster, Section, Tone};

/// The query for the WAL that each slot retains and its limit, in megabytes. It returns nothing on
/// a standby, whose slots are copies.
const QUERY: &str = "select slot_name, slot_type, wal_status,
    pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn)::bigint >> 20,
    (select setting from pg_settings where name = 'max_slot_wal_keep_size')
    from pg_replication_slots where not temporary and not pg_is_in_recovery()";

fn question(inventory: &Inventory) -> String {
    let port = inventory.postgres.port;
    format!("cd / && runuser -u postgres -- psql -p {port} -AtXqc \"{QUERY}\" 2>/dev/null || :")
}

pub(crate) fn ask(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("patroni") {
        needs.asks.insert(question(inventory));
    }
}

pub(crate) fn section(cluster: &Cluster<'_>) -> Section {
    let (mut section, mut loose) = (Section::default(), Vec::new());
    let declared = |name: &str| cluster.inventory.postgres.slot.iter().any(|slot| *slot.name == *name);
    let question = question(cluster.inventory);
    for host in cluster.with("patroni") {
        let said = cluster.facts.get(&host.name).and_then(|facts| facts.asks.get(&question));
        let Some(Fact::Present(said)) = said else { continue };
        for slot in said.lines().filter_map(Slot::read) {
            section.condition.wrong.extend(slot.behind());
            // A subscription creates its own `pg_` slots during the initial synchronization.
            if slot.logical && !declared(slot.name) && !slot.name.starts_with("pg_") {
                loose.push(slot.name);
            }
        }
    }
    if !loose.is_empty() {
        let loose = loose.join(", ");
        let words = format!("{loose}: not in [[postgres.slot]], so dropped when the consumer disconnects");
        section.lines.push(("logical slots", words, Tone::Warning));
    }
    section
}

#[derive(Debug, Clone, Copy)]
struct Slot<'a> {
    name: &'a str,
    logical: bool,
    lost: bool,
    /// The retained WAL in megabytes.
    keeps: u64,
    /// The limit on retained WAL in megabytes, or `None` if there is no limit.
    most: Option<u64>,
}

impl<'a> Slot<'a> {
    fn read(line: &'a str) -> Option<Self> {
        let [name, kind, state, keeps, most] = line.split('|').collect::<Vec<_>>().try_into().ok()?;
        let (keeps, most) = (keeps.parse().unwrap_or(0), most.parse().ok());
        Some(Self { name, logical: kind == "logical", lost: state == "lost", keeps, most })
    }

    /// Returns a warning if the slot is lost or has reached half of its limit, which leaves time to
    /// react.
    fn behind(self) -> Option<String> {
        let Self { name, keeps, most, .. } = self;
        let most = most?;
        if self.lost {
            return Some(format!(
                "replication slot {name} exceeded its WAL limit of {most} MB and is lost: its consumer must resynchronize"
            ));
        }
        let says = || {
            format!(
                "replication slot {name} retains {keeps} of at most {most} MB of WAL: its consumer is lagging or disconnected"
            )
        };
        (keeps * 2 >= most).then(says)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_that_is_behind_is_told_in_time() {
        let said = |line: &str| Slot::read(line).and_then(Slot::behind);
        assert_eq!(said("feed|logical|reserved|2047|4096"), None);
        assert_eq!(
            said("feed|logical|extended|2048|4096").unwrap(),
            "replication slot feed retains 2048 of at most 4096 MB of WAL: its consumer is lagging or disconnected"
        );
        assert!(said("feed|logical|lost||4096").unwrap().contains("must resynchronize"));
        assert_eq!(said("node3|physical|reserved|99999|-1"), None, "there is no limit");
        assert_eq!(said("psql: error"), None);
    }
}
