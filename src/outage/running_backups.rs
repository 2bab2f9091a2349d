//! Finds the backups and restore tests that the outage of a node or a switchover could abort.

use crate::base::shell::words;
use crate::facts::Fact;
use crate::plan::ObservedState;

/// The patterns of the one-shot units. A unit on any node counts, because it may use the primary or a
/// repository on the node that goes down.
pub(super) const UNITS: [&str; 9] = [
    "pgbackrest-backup@*.service",
    "pgbackrest-copy-*.service",
    "pgbackrest-offsite.service",
    "pgbackrest-test.service",
    "dump-databases.service",
    "hacluster-data-backup@*.service",
    "hacluster-data-test@*.service",
    "compose-*.backup.service",
    "consul-snapshot.service",
];

/// Returns the command that lists the matching units. A one-shot unit is `activating` while it runs.
pub(super) fn query() -> String {
    format!("systemctl list-units --full --plain --no-legend --state=activating {}", words(UNITS))
}

/// Fails if a backup is running on a reachable node, or if that is unknown.
pub(super) fn check_none(observed: &ObservedState) -> Result<(), String> {
    let query = query();
    for (host, facts) in &observed.facts {
        let Some(listing) = facts.query_outputs.get(&query).and_then(Fact::present) else {
            return Err(format!("cannot list the running backups on {host}"));
        };
        for line in listing.lines() {
            if let [unit, _load, _active, state, ..] = line.split_whitespace().collect::<Vec<_>>()[..]
                && !state.starts_with("auto-restart")
            {
                return Err(format!("the backup job {unit} is running on {host}"));
            }
        }
    }
    Ok(())
}
