//! Probes the state of a host and parses it into typed facts.
//!
//! Resources list the facts that they depend on in [`Needs`]. [`probe_program`]
//! turns that list into a single read-only program, and [`parse_facts`] turns its output
//! into [`Facts`]. A [`View`] combines the facts of all hosts into the state of the cluster.
//!
//! The output is divided into sections whose markers contain a nonce, so that file contents cannot
//! be mistaken for markers. Each requested value becomes a [`Fact`]. A value is absent only if its
//! section completed; after a timeout or truncated output it is unreadable. The host's identity,
//! pending restarts and ledger are part of every probe, and parsing fails without them.

mod hardware;
pub mod group_member;
mod holder;
mod host;
mod identity;
mod lan;
mod lines;
mod needs;
mod ownership;
mod parse;
mod probe;
mod check;
pub mod task;
mod rows;
mod view;
pub mod reading;
pub mod release;
pub mod services;

use std::collections::BTreeMap;

use arcstr::ArcStr;

pub use check::Check;
pub use hardware::{Hardware, Volume};
pub use holder::{LockHolder, RunningBatch};
pub use host::{HOST_STATE_DIR, LEDGER_FILE, LEDGER_KEY_FILE, MAX_DISPLAY_BYTES};
pub use identity::{Disk, HostIdentity, Interface};
pub use lan::{LanFact, LanNeeds, VrrpRouter};
pub use needs::Needs;
pub use parse::{FactsParseError, parse_facts};
pub use probe::{probe_body, probe_program};
pub use rows::{PackageFact, PathFact, PathType, UnitFact, UserFact};
pub use view::View;

pub(crate) use crate::facts::reading::unanswered_fact;
pub use crate::facts::reading::{Fact, Health, ObservedHealth, VoteTally};

use crate::base::shared::Shared;
use crate::facts::services::probes::ServiceFacts;

/// The facts that a probe collected from one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts {
    pub identity: HostIdentity,
    /// The metadata of each path. Hosts with the same role usually have equal maps and share them.
    pub paths: Shared<BTreeMap<String, Fact<PathFact>>>,
    /// The SHA-256 of each regular file, in lower-case hex.
    pub hashes: BTreeMap<ArcStr, Fact<String>>,
    pub contents: BTreeMap<String, Fact<String>>,
    pub packages: BTreeMap<String, Fact<PackageFact>>,
    pub units: BTreeMap<String, Fact<UnitFact>>,
    pub users: BTreeMap<String, Fact<UserFact>>,
    /// The members of each requested group.
    pub groups: BTreeMap<String, Fact<Vec<String>>>,
    pub sysctls: BTreeMap<String, Fact<String>>,
    /// The exit status of each guard (a playbook's read-only check), keyed by its command. A guard
    /// that timed out has the exit status of the `timeout` program.
    pub checks: BTreeMap<String, Fact<i32>>,
    /// The output of each service query, keyed by its command.
    pub query_outputs: BTreeMap<String, Fact<String>>,
    /// The exit status of each service query that has ended, keyed by its command.
    pub query_statuses: BTreeMap<String, i32>,
    /// The latest change under each file or directory: its Unix time by the host's clock, and the
    /// path that changed.
    pub change_times: BTreeMap<String, Fact<(u64, String)>>,
    /// The SHA-256 of the public key that belongs to each private key file.
    pub public_keys: BTreeMap<String, Fact<String>>,
    /// The entries of each requested directory, one name per line.
    pub entries: BTreeMap<String, Fact<String>>,
    /// The packages that removing each requested package would remove, including that package.
    pub removals: BTreeMap<String, Fact<Vec<String>>>,
    /// Whether each file still has the content that its package installed.
    pub package_defaults: BTreeMap<String, Fact<bool>>,
    /// The pending action of each unit that has one: `restart` or `reload`.
    pub pending_restarts: BTreeMap<String, String>,
    /// The unparsed text of the ledger, followed by its key.
    pub ledger: Option<String>,
    /// The state that the host's services reported.
    pub services: ServiceFacts,
    /// The other machines that were detected on the host's network.
    pub lan: Option<Fact<LanFact>>,
    /// Whether the probe ran in a read-only mount namespace.
    pub is_protected: bool,
    /// Whether a part of the probe other than `checks` exceeded its time limit.
    pub has_timed_out: bool,
}

impl Facts {
    /// Saves memory by sharing the path metadata, and the keys of the hashes, with another host
    /// whose values are equal.
    pub fn share<'a>(&mut self, mut others: impl Iterator<Item = &'a Self> + Clone) {
        self.paths.share(others.clone().map(|other| &other.paths));
        if let Some(matching) = others.find(|other| other.hashes.keys().eq(self.hashes.keys())) {
            let own = std::mem::take(&mut self.hashes).into_values();
            self.hashes = matching.hashes.keys().cloned().zip(own).collect();
        }
    }

    /// Returns whether even systemd was too slow for the probe, which a hung service does not explain.
    pub(crate) fn is_overloaded(&self) -> bool {
        self.has_timed_out && self.units.values().any(|unit| matches!(unit, Fact::Unreadable(_)))
    }

    pub(crate) fn has_query_timed_out(&self, query: &str) -> bool {
        self.query_statuses.get(query).is_some_and(|status| reading::TIMED_OUT.contains(status))
    }

    pub(crate) fn checks_without_result(&self) -> impl Iterator<Item = &String> {
        let is_timeout = |fact: &Fact<i32>| fact.present().is_some_and(|status| reading::is_timeout(*status));
        self.checks.iter().filter(move |(_, fact)| is_timeout(fact)).map(|(command, _)| command)
    }

    /// Updates these facts from a newer probe. Facts that the newer probe did not request are kept.
    pub fn merge(&mut self, newer: Self) {
        self.identity = newer.identity;
        self.paths.extend(BTreeMap::clone(&newer.paths));
        self.hashes.extend(newer.hashes);
        self.contents.extend(newer.contents);
        self.packages.extend(newer.packages);
        self.units.extend(newer.units);
        self.users.extend(newer.users);
        self.groups.extend(newer.groups);
        self.sysctls.extend(newer.sysctls);
        self.checks.extend(newer.checks);
        self.query_statuses.retain(|query, _| !newer.query_outputs.contains_key(query));
        self.query_statuses.extend(newer.query_statuses);
        self.query_outputs.extend(newer.query_outputs);
        self.change_times.extend(newer.change_times);
        self.public_keys.extend(newer.public_keys);
        self.entries.extend(newer.entries);
        self.removals.extend(newer.removals);
        self.package_defaults.extend(newer.package_defaults);
        self.pending_restarts = newer.pending_restarts;
        self.ledger = newer.ledger;
        self.services.merge(newer.services);
        self.lan = newer.lan.or(self.lan.take());
        self.is_protected = newer.is_protected;
        self.has_timed_out = newer.has_timed_out;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_share_the_paths_and_keep_their_own_hashes() {
        let host = |path: &str, hash: &str| Facts {
            hashes: [(path.into(), Fact::Present(hash.to_owned()))].into(),
            ..Facts::default()
        };
        let (others, mut own) = ([host("/a", "1"), host("/b", "2")], host("/b", "3"));
        own.share(others.iter());
        assert_eq!(own, host("/b", "3"));
        assert!(own.hashes.keys().zip(others[1].hashes.keys()).all(|(a, b)| ArcStr::ptr_eq(a, b)));
    }

    #[test]
    fn only_a_timeout_of_systemd_counts_as_overload() {
        let is_overloaded = |has_timed_out, unit| {
            Facts { has_timed_out, units: [("a.service".to_owned(), unit)].into(), ..Facts::default() }
                .is_overloaded()
        };
        assert!(is_overloaded(true, reading::unanswered_fact()));
        assert!(!is_overloaded(true, Fact::Absent));
        assert!(!is_overloaded(false, reading::unanswered_fact()));
    }
}
