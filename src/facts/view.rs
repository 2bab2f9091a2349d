//! Combines the facts of all hosts into one view of the cluster.
//!
//! When a resource computes its diff, the view is its only source for other hosts' state and for
//! the current time.

use std::collections::{BTreeMap, BTreeSet};

use super::{Fact, Facts, HOST_STATE_DIR};
use crate::facts::services::view::ServicesView;

/// The current state of the cluster, derived from the facts of all hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// The current Unix time by the control machine's clock.
    pub now: u64,
    pub unreachable: Vec<String>,
    /// The combined state that the services of all hosts reported.
    pub services: ServicesView,
    /// The distinct hashes that the hosts have for each probed file in the state directory, keyed
    /// by path.
    pub state_file_hashes: BTreeMap<String, BTreeSet<String>>,
    /// The hosts that have each IP address.
    pub addresses: BTreeMap<String, Vec<String>>,
    /// The public values that one host has and the steps of others need, by the name in a step's `observed`.
    pub observed: BTreeMap<String, Vec<String>>,
}

impl View {
    /// Builds the view from the facts of the hosts that responded.
    pub fn from_facts(facts: &BTreeMap<String, Facts>, unreachable: Vec<String>, now: u64) -> Self {
        let mut view = Self { now, unreachable, ..Self::default() };
        for (host, facts) in facts {
            for address in facts.identity.interfaces.iter().flat_map(|i| &i.addresses) {
                view.addresses.entry(address.clone()).or_default().push(host.clone());
            }
            for (path, hash) in facts.hashes.iter().filter(|(path, _)| path.starts_with(HOST_STATE_DIR)) {
                if let Fact::Present(hash) = hash {
                    view.state_file_hashes.entry(path.to_string()).or_default().insert(hash.clone());
                }
            }
            view.observed.insert(format!("ssh_keys.{host}"), facts.identity.ssh_keys.clone());
            for (name, entry) in facts.services.observed(host) {
                view.observed.entry(name).or_default().push(entry);
            }
            let is_unreachable = view.unreachable.contains(host);
            view.services.add(host, &facts.services, is_unreachable);
        }
        view
    }
}
