//! Owns the view: a pure fold of all hosts' facts. The only way for a resource
//! to see another host or the clock. Must not know resources.

use std::collections::{BTreeMap, BTreeSet};

use super::{Fact, Facts, STATE};
use crate::component::services_view::ServicesView;

/// What is true of the cluster now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// Seconds since 1970, by the control program's clock.
    pub now: u64,
    pub unreachable: Vec<String>,
    /// What all services say together.
    pub services: ServicesView,
    /// Hashes of what hosts remember in files of their own, by path: a host each, equal ones once.
    pub marks: BTreeMap<String, BTreeSet<String>>,
    /// Hosts that carry each address.
    pub addresses: BTreeMap<String, Vec<String>>,
}

impl View {
    /// Folds the facts of the hosts that answered.
    pub fn fold(facts: &BTreeMap<String, Facts>, unreachable: Vec<String>, now: u64) -> Self {
        let mut view = Self { now, unreachable, ..Self::default() };
        for (host, facts) in facts {
            for address in facts.identity.interfaces.iter().flat_map(|i| &i.addresses) {
                view.addresses.entry(address.clone()).or_default().push(host.clone());
            }
            for (path, hash) in facts.hashes.iter().filter(|(path, _)| path.starts_with(STATE)) {
                if let Fact::Present(hash) = hash {
                    view.marks.entry(path.to_string()).or_default().insert(hash.clone());
                }
            }
            let silent = view.unreachable.contains(host);
            view.services.add(host, &facts.services, silent);
        }
        view
    }
}
