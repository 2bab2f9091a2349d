//! The sources that the firewall admits to a port, for the rules about connections.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use crate::inventory::ports::parse_source;
use crate::inventory::{Cidr, Host, Inventory, Name};

pub(crate) fn anyone() -> Cidr {
    Cidr::new(Ipv4Addr::UNSPECIFIED, 0)
}

/// Returns true if one of `networks` contains all of `source`.
pub(super) fn is_admitted(networks: &[Cidr], source: Cidr) -> bool {
    networks.iter().any(|network| network.includes(source))
}

/// Returns the sources that may connect to a port on all of `servers`. `managed` holds the sources that
/// the port map gives to the port.
pub(crate) fn admitted_sources(
    inventory: &Inventory,
    managed: &[String],
    (port, protocol): (u16, &str),
    servers: &[&Host],
) -> Vec<Cidr> {
    let firewall = &inventory.firewall;
    let is_on_servers = |nodes: &[Name]| {
        let is_listed = |server: &&Host| nodes.iter().any(|name| **name == *server.name);
        nodes.is_empty() || servers.iter().all(is_listed)
    };
    let opened = firewall
        .allow
        .iter()
        .filter(|rule| rule.port == port && rule.protocol.as_str() == protocol && is_on_servers(&rule.hosts));
    (managed.iter())
        .filter_map(|source| parse_source(source))
        .chain(firewall.trust.iter().copied())
        .chain(opened.map(|rule| rule.from.unwrap_or_else(anyone)))
        .collect()
}

/// Formats values as the items of a TOML list of strings.
pub(crate) fn quoted_list(items: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    items.into_iter().map(|item| format!("\"{item}\"")).collect::<Vec<_>>().join(", ")
}

/// Returns the end of a hint that adds a table whose `key` takes one source, or `None` without sources.
pub(super) fn source_per_table(key: &str, sources: &BTreeSet<Cidr>) -> Option<String> {
    let (first, others) = (sources.first()?, quoted_list(sources.iter().skip(1)));
    Some(match sources.len() {
        1 => format!("{key} = \"{first}\""),
        2 => format!("{key} = \"{first}\", and another for {others}"),
        _ => format!("{key} = \"{first}\", and another for each of {others}"),
    })
}
