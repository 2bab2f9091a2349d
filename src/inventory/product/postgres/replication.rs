//! The defaults of the replication keys: the safest mode that the layout allows without losing availability.

use super::{Packages, Postgres, SynchronousMode, Watchdog};
use crate::inventory::Votes;
use crate::inventory::host::Host;
use crate::inventory::product::tables::BuiltIn;
use crate::inventory::reader::Spans;
use crate::inventory::time_count::Seconds;

/// The first major version whose distributions have Patroni 4, which added quorum commit.
const FIRST_WITH_QUORUM_COMMIT: u32 = 17;

fn is_eligible(host: &Host) -> bool {
    host.has("patroni") && !host.nosync
}

/// Returns how many members can be synchronous standbys, whichever member is the primary.
pub(crate) fn eligible_standbys(hosts: &[Host]) -> usize {
    let eligible = || hosts.iter().filter(|host| is_eligible(host));
    eligible().count() - usize::from(eligible().any(|host| host.failover_priority > 0))
}

/// Returns whether etcd keeps its quorum when a primary has lost the machines of all its synchronous standbys.
fn has_quorum_without_standbys(hosts: &[Host]) -> bool {
    let votes = |is_member: bool| {
        hosts.iter().filter(move |host| is_eligible(host) == is_member).map(|host| host.etcd_members.len())
    };
    let left = votes(true).max().unwrap_or(0) + votes(false).sum::<usize>();
    2 * left > votes(true).chain(votes(false)).sum()
}

impl Postgres {
    /// Returns the value of `synchronous_commit`, if commits do not wait for a standby with it.
    pub(crate) fn local_commit_level(&self) -> Option<String> {
        let level = self.parameters.get("synchronous_commit")?.to_string().to_lowercase();
        ["off", "false", "no", "0", "local"].contains(&level.as_str()).then_some(level)
    }
}

/// Fills in the keys that the inventory leaves out.
pub(crate) fn resolve(tables: &mut BuiltIn, hosts: &[Host], spans: &Spans) {
    let is_unset = |key: &str| !spans.contains_key(format!("postgres.{key}").as_str());
    let has_sites =
        tables.lans().nth(1).is_some() || tables.node.windows(2).any(|pair| pair[0].site != pair[1].site);
    let (standbys, votes) = (eligible_standbys(hosts), Votes::of(hosts).total());
    let must_write_alone = tables.etcd.last_man_standing || has_quorum_without_standbys(hosts);
    let postgres = &mut tables.postgres;
    if is_unset("synchronous") {
        postgres.synchronous = standbys > 0;
    }
    let has_patroni_4 = postgres.packages == Packages::Pgdg || *postgres.version >= FIRST_WITH_QUORUM_COMMIT;
    if is_unset("synchronous_mode") && postgres.synchronous && has_patroni_4 {
        postgres.synchronous_mode = SynchronousMode::Quorum;
    }
    // With five votes, two nodes can fail at once, so a commit must be on three.
    if is_unset("synchronous_node_count") && postgres.synchronous && votes >= 5 && standbys >= 3 {
        postgres.synchronous_node_count = 2;
    }
    if is_unset("synchronous_mode_strict") {
        postgres.synchronous_mode_strict = postgres.synchronous && standbys >= 2 && !must_write_alone;
    }
    if is_unset("fast_failover") {
        let is_quorum = postgres.synchronous && postgres.synchronous_mode == SynchronousMode::Quorum;
        postgres.fast_failover =
            is_quorum && standbys > 0 && votes >= 3 && postgres.local_commit_level().is_none();
    }
    if postgres.fast_failover {
        postgres.fast_failover_timeout.get_or_insert(Seconds(if has_sites { 10 } else { 3 }));
    }
    // A single member has no second primary to prevent.
    if is_unset("watchdog") && hosts.iter().filter(|host| host.has("patroni")).count() > 1 {
        postgres.watchdog = Watchdog::Software;
    }
}
