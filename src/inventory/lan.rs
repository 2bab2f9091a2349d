//! The cluster's LANs: one for `[network]` and one for each `[[site]]`.

use std::net::Ipv4Addr;

use super::cluster::Network;
use super::value::address::Cidr;
use super::value::text::Name;
use crate::inventory::product::tables::BuiltIn;

/// The network of one site. Its nodes share a broadcast domain, so ARP reaches all of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lan<'t> {
    /// The path of the table that defines the LAN: `network` or `site[0]`.
    pub path: String,
    /// The site's name, which is also a tag of its nodes.
    pub name: Option<&'t Name>,
    pub subnet: Cidr,
    pub gateway: Option<Ipv4Addr>,
    pub interface: Option<&'t str>,
}

impl BuiltIn {
    /// Returns the LAN of `[network]`.
    fn primary_lan(&self) -> Lan<'_> {
        let Network { subnet, gateway, interface, .. } = &self.network;
        let interface = interface.as_deref();
        Lan { path: "network".to_owned(), name: None, subnet: *subnet, gateway: *gateway, interface }
    }

    /// Returns all LANs, starting with the LAN of `[network]`.
    pub fn lans(&self) -> impl Iterator<Item = Lan<'_>> {
        let sites = self.site.iter().enumerate().map(|(at, site)| Lan {
            path: format!("site[{at}]"),
            name: Some(&site.name),
            subnet: site.subnet,
            gateway: site.gateway,
            interface: site.interface.as_deref(),
        });
        std::iter::once(self.primary_lan()).chain(sites)
    }

    /// Returns the networks that local clients connect from: every LAN and the pod network.
    ///
    /// A pod reaches its own node from its pod address, and other nodes from its node's address.
    pub(crate) fn near(&self) -> Vec<Cidr> {
        let pods = self.k3s.enabled.on().then_some(self.k3s.pod_cidr);
        self.lans().map(|lan| lan.subnet).chain(pods).collect()
    }

    /// Returns the networks of cluster-internal traffic: LANs, pods, services and multicast.
    pub fn inside(&self) -> Vec<Cidr> {
        let multicast = Cidr::new(Ipv4Addr::new(224, 0, 0, 0), 4);
        let services = self.k3s.enabled.on().then_some(self.k3s.service_cidr);
        self.near().into_iter().chain(services).chain([multicast]).collect()
    }

    /// Returns the LAN that contains `address`, if any.
    pub fn lan_of(&self, address: Ipv4Addr) -> Option<Lan<'_>> {
        self.lans().find(|lan| lan.subnet.contains(address))
    }

    /// Returns the LAN that contains `address`, falling back to the LAN of `[network]`.
    pub fn lan_meant(&self, address: Ipv4Addr) -> Lan<'_> {
        self.lan_of(address).unwrap_or_else(|| self.primary_lan())
    }

    /// Returns true if both addresses are in the same LAN, so that a VIP can move between them.
    ///
    /// Also returns true if either is outside every LAN, because another check reports that error.
    pub(crate) fn share_a_lan(&self, one: Ipv4Addr, other: Ipv4Addr) -> bool {
        match (self.lan_of(one), self.lan_of(other)) {
            (Some(one), Some(other)) => one == other,
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::inventory::parse;

    #[test]
    fn node_belongs_to_the_site_that_contains_its_address() {
        let text = include_bytes!("../../tests/cases/inventory/sites-good.toml");
        let read = parse("sites.toml", text).unwrap();
        let hosts = read.hosts();
        let seen = |at: usize| {
            let host = &hosts[at];
            (
                host.subnet.to_string(),
                host.interface.as_deref(),
                host.has("keepalived"),
                host.belongs("office"),
            )
        };
        assert_eq!(seen(0), ("192.168.15.0/24".to_owned(), None, true, false));
        assert_eq!(seen(2), ("10.20.0.0/24".to_owned(), Some("eno1"), false, true));
        let reach = &read.context()["computed"]["reach"];
        assert_eq!(reach["ntp"].to_string(), r#"["10.20.0.0/24","192.168.15.0/24"]"#);
        assert_eq!(read.postgres.allow.len(), 2);
    }

    #[test]
    fn pods_have_the_same_access_as_the_lan() {
        let read = parse("kube.toml", include_bytes!("../../inventories/lab-k3s.toml")).unwrap();
        let reach = &read.context()["computed"]["reach"];
        assert_eq!(reach["ntp"].to_string(), r#"["10.42.0.0/16","192.168.15.0/24"]"#);
        assert_eq!(read.postgres.allow, read.near());
    }
}
