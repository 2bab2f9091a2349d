//! Resolution of the port map for an inventory: the ports of each node, and the networks that may connect
//! to them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use serde::Serialize;

use super::firewall::{FirewallRestrict, LanScope};
use super::host::Host;
use super::port_map::{AllowedClients, Number, PortRule, member_port};
use super::tables::Tables;
use super::value::address::Cidr;
use crate::inventory::product::app::DockerApp;
use crate::inventory::product::dr::region_sources;
use crate::inventory::product::overlay::ManagementOverlay;

/// A port on which a service of a node listens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Port {
    /// The name of the port's rule in the port map (`port_map.rs`).
    pub name: &'static str,
    pub number: u16,
    /// The protocol: `tcp`, `udp` or `vrrp`. VRRP has no ports, so `number` is the IP protocol number.
    pub protocol: &'static str,
    /// The display name of the service.
    pub service: String,
    /// The key that sets the port, or the component's table if the port is fixed.
    #[serde(skip)]
    pub path: String,
    /// The role of the nodes that listen on the port.
    #[serde(skip)]
    pub on: &'static str,
    /// Whether the inventory can change the port by setting the key at `path`.
    #[serde(skip)]
    pub settable: bool,
}

/// Returns all ports of a node.
pub fn ports(tables: &Tables, host: &Host) -> Vec<Port> {
    let rows = tables.catalog.ports().filter(|row| host.has(row.on));
    rows.flat_map(|row| ports_of_row(tables, host, row)).collect()
}

pub(crate) fn ports_of_row(tables: &Tables, host: &Host, row: &PortRule) -> Vec<Port> {
    let port = |number: u16, service: String| {
        let path = match row.number {
            Number::Ssh => format!("{}.port", host.path),
            Number::FixedIf(_, path, _) => path.to_owned(),
            _ => row.key().unwrap_or_else(|| tables.catalog.role_owner(row.on)).to_owned(),
        };
        let settable = row.key().is_some();
        Port { name: row.name, number, protocol: row.protocol, service, path, on: row.on, settable }
    };
    match row.number {
        Number::Ssh => vec![port(host.ssh_port, row.service.to_owned())],
        Number::Application => {
            let of_app = |app: &DockerApp<'_>| Port {
                path: app.table.path_of("node_port"),
                settable: true,
                ..port(app.node_port(), format!("the application {}", app.name()))
            };
            DockerApp::all(tables).iter().filter(|app| app.runs_on(host)).map(of_app).collect()
        }
        Number::Member(_, of) => {
            let members = (0u16..).zip(&host.etcd_members);
            let service = |name: &str| match host.etcd_members.len() {
                1 => row.service.to_owned(),
                _ => format!("{} of etcd member {name}", row.service.trim_start_matches("etcd's ")),
            };
            members.map(|(at, member)| port(member_port(of(tables), at), service(&member.name))).collect()
        }
        Number::Temporary(first, last, role) => (first..=last)
            .filter(|_| host.has(role))
            .map(|number| port(number, row.service.to_owned()))
            .collect(),
        Number::FixedIf(_, path, value) if !has_value(tables, path, value) => Vec::new(),
        Number::Fixed(_) | Number::FixedIf(..) | Number::Key(..) | Number::Setting(_) => {
            tables.number(row).map(|number| port(number, row.service.to_owned())).into_iter().collect()
        }
    }
}

fn has_value(tables: &Tables, path: &str, value: &str) -> bool {
    let (table, key) = path.split_once('.').unwrap_or_default();
    tables.enabled_tables(table).iter().any(|table| table.text(key) == value)
}

/// Returns the networks that may connect to each port, by the name of the port's rule. The list is empty for
/// a port that is only used locally.
pub(crate) fn reach(tables: &Tables, hosts: &[Host]) -> BTreeMap<&'static str, Vec<String>> {
    let of = |row: &PortRule| -> Vec<String> {
        let mut all: Vec<String> = match tables.restriction(row) {
            Some(restriction) => restricted_sources(tables, hosts, row, restriction),
            None => row.from.iter().flat_map(|who| networks(tables, hosts, *who)).collect(),
        };
        // Without an edge, clients have no other way to an application.
        let is_entrance =
            matches!(row.number, Number::Application) && !hosts.iter().any(|host| host.has("edge"));
        if is_entrance && !tables.firewall.drop_other_ports {
            all.extend(networks(tables, hosts, AllowedClients::Lan));
        }
        all.extend(region_sources(tables, row.name));
        all.sort();
        all.dedup();
        all
    };
    tables.catalog.ports().map(|row| (row.name, of(row))).collect()
}

/// Returns the sources of a restricted port. Pods and containers keep their access, because their
/// addresses appear only on their own node, which runs the service.
fn restricted_sources(
    tables: &Tables,
    hosts: &[Host],
    row: &PortRule,
    restriction: &FirewallRestrict,
) -> Vec<String> {
    let local = tables.local_networks();
    let is_on_node =
        |network: &Cidr| local.contains(network) && tables.lans().all(|lan| lan.subnet != *network);
    let on_node = row.from.iter().flat_map(|who| who.networks(tables)).filter(is_on_node);
    let networks = on_node.chain(restriction.networks.iter().copied()).map(|network| network.to_string());
    let nodes = hosts.iter().filter(|host| restriction.admits_node(row, host));
    nodes.map(|host| host.address.to_string()).chain(networks).collect()
}

impl FirewallRestrict {
    /// Returns true if `host` is listed, or needs the port as a member of the service.
    pub(crate) fn admits_node(&self, row: &PortRule, host: &Host) -> bool {
        let is_peer = |who: &AllowedClients| matches!(who, AllowedClients::Role(role) if host.has(role));
        host.has(row.on)
            || row.from.iter().any(is_peer)
            || self.nodes.iter().any(|selector| host.is_selected_by(selector))
    }
}

impl Tables {
    /// Returns the networks that may reach dashboards and administrative APIs.
    pub(crate) fn admin_sources(&self) -> Vec<Cidr> {
        let firewall = &self.firewall;
        match &firewall.admin_from {
            Some(listed) => listed.clone(),
            None if firewall.ssh_from.iter().all(|network| network.prefix() > 0) => firewall.ssh_from.clone(),
            None if firewall.lan == LanScope::Nodes => Vec::new(),
            None => self.lans().map(|lan| lan.subnet).filter(|subnet| subnet.is_private()).collect(),
        }
    }

    /// Returns the `[[firewall.restrict]]` table that applies to a port.
    pub(crate) fn restriction(&self, row: &PortRule) -> Option<&FirewallRestrict> {
        // A branch has the data of the cluster, so it admits the same clients.
        let number = if row.is_temporary() { Some(self.postgres.port) } else { self.number(row) };
        let number = number.filter(|_| self.firewall.enabled.on() && row.can_be_restricted())?;
        self.firewall.restrict.iter().find(|restriction| restriction.port == number)
    }
}

fn networks(tables: &Tables, hosts: &[Host], who: AllowedClients) -> Vec<String> {
    match who {
        AllowedClients::Role(role) => {
            let peers = hosts.iter().filter(|host| host.has(role));
            peers.map(|host| host.address.to_string()).collect()
        }
        AllowedClients::Lan | AllowedClients::Clients => {
            who.networks(tables).into_iter().flat_map(|network| lan_sources(tables, hosts, network)).collect()
        }
        _ => who.networks(tables).iter().map(Cidr::to_string).collect(),
    }
}

/// Returns `network`, or the addresses of its nodes if it is a subnet that `firewall.lan` narrows to them.
fn lan_sources(tables: &Tables, hosts: &[Host], network: Cidr) -> Vec<String> {
    let is_narrowed = tables.firewall.enabled.on() && tables.firewall.lan == LanScope::Nodes;
    if !is_narrowed || tables.lans().all(|lan| lan.subnet != network) {
        return vec![network.to_string()];
    }
    hosts.iter().filter(|host| network.contains(host.address)).map(|host| host.address.to_string()).collect()
}

/// Parses an entry of [`reach`], which is a network or a single address.
pub(crate) fn parse_source(source: &str) -> Option<Cidr> {
    source.parse().ok().map(|address| Cidr::new(address, 32)).or_else(|| Cidr::parse(source).ok())
}

/// Returns the sources of all firewall rules that lie within `subnet`, as the rules spell them.
pub(super) fn sources_within(tables: &Tables, hosts: &[Host], subnet: Cidr) -> BTreeSet<String> {
    let firewall = &tables.firewall;
    let listed = firewall.trust.iter().chain(firewall.allow.iter().filter_map(|rule| rule.from.as_ref()));
    let all = reach(tables, hosts).into_values().flatten().chain(listed.map(Cidr::to_string));
    all.filter(|source| parse_source(source).is_some_and(|source| subnet.includes(source))).collect()
}

impl AllowedClients {
    /// Returns the networks from which this group of clients connects. The list is empty for a role, whose
    /// nodes are allowed by their individual addresses.
    pub(crate) fn networks(self, tables: &Tables) -> Vec<Cidr> {
        let with_overlay = |listed: &[Cidr]| -> Vec<Cidr> {
            listed
                .iter()
                .copied()
                .chain(ManagementOverlay::of(tables).map(|overlay| overlay.subnet))
                .collect()
        };
        match self {
            Self::Role(_) => Vec::new(),
            Self::SshUsers => with_overlay(&tables.firewall.ssh_from),
            Self::Operators => with_overlay(&tables.admin_sources()),
            Self::Clients => {
                let rules = tables.postgres.hba.iter().filter(|rule| &*rule.method != "reject");
                rules.filter_map(|rule| rule.address).chain(tables.postgres.allow.clone()).collect()
            }
            Self::Lan => tables.local_networks(),
            Self::Pods => vec![tables.k3s.pod_cidr],
            Self::Anyone => vec![Cidr::new(Ipv4Addr::UNSPECIFIED, 0)],
        }
    }
}
