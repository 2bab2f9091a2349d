//! Failure domains: groups of nodes that fail together, such as the nodes of one site.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;

use serde::Serialize;

use super::tables::Tables;
use super::value::text::Name;

/// The inventory keys that declare a failure domain, from the widest to the narrowest.
pub const DOMAIN_KINDS: [&str; 3] = ["site", "power_feed", "hypervisor"];

/// The names of a node's failure domains, by kind.
pub(super) type DomainNames = BTreeMap<&'static str, String>;

/// One failure domain and its nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FailureDomain {
    /// One of [`DOMAIN_KINDS`], or `region` for all nodes of the inventory.
    pub kind: &'static str,
    pub name: String,
    /// The names of the nodes, in inventory order.
    pub hosts: Vec<String>,
}

impl FailureDomain {
    pub fn host_names(&self) -> Vec<&str> {
        self.hosts.iter().map(String::as_str).collect()
    }
}

impl fmt::Display for FailureDomain {
    /// Formats the domain as `power feed left`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.replace('_', " "), self.name)
    }
}

/// Returns the domains of the node at `address`, whose keys are `declared` in the order of [`DOMAIN_KINDS`].
///
/// A `[[site]]` counts as a failure domain only if some node sets `site`, so that an inventory without
/// these keys has no domains.
pub(super) fn domain_names(tables: &Tables, address: Ipv4Addr, declared: [Option<&Name>; 3]) -> DomainNames {
    let has_sites = || tables.node.iter().any(|node| node.site.is_some()) || tables.truenas.site.is_some();
    let [site, power_feed, hypervisor] = declared;
    let site = site.or_else(|| tables.lan_of(address)?.name.filter(|_| has_sites()));
    let names = DOMAIN_KINDS.into_iter().zip([site, power_feed, hypervisor]);
    names.filter_map(|(kind, name)| Some((kind, name?.to_string()))).collect()
}

/// Groups `hosts`, each a name with its domains, by failure domain.
pub(super) fn group_by_domain(hosts: &[(&str, &DomainNames)]) -> Vec<FailureDomain> {
    let mut domains: Vec<FailureDomain> = Vec::new();
    for kind in DOMAIN_KINDS {
        for (host, name) in hosts.iter().filter_map(|(host, names)| Some((*host, names.get(kind)?))) {
            match domains.iter_mut().find(|domain| domain.kind == kind && domain.name == *name) {
                Some(domain) => domain.hosts.push(host.to_owned()),
                None => {
                    domains.push(FailureDomain { kind, name: name.clone(), hosts: vec![host.to_owned()] });
                }
            }
        }
    }
    domains
}
