//! The resolved view of a node that templates and playbooks use, including its etcd members.

use std::net::Ipv4Addr;

use serde::Serialize;

use super::failure_domain::{DomainNames, domain_names};
use super::jump::JumpHost;
use super::port_map::member_port;
use super::role::NodeAttributes;
use super::roles::roles;
use super::tables::{DeclaredTable, Tables};
use super::value::address::Cidr;
use super::value::text::Name;
use crate::inventory::product::overlay::Overlay;
use crate::inventory::product::proxmox::{HYPERVISOR, hypervisors};

/// The host name and role of the TrueNAS system that runs the NAS node.
const TRUENAS: &str = "truenas";
/// The SSH user of a node that hacluster created.
const GUEST_SSH_USER: &str = "root";
const GUEST_SSH_PORT: u16 = 22;

/// A member of Patroni's etcd cluster. Its URLs always use the node's IP address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct EtcdMember {
    pub name: String,
    pub client_url: String,
    pub peer_url: String,
    pub metrics_url: String,
    pub client_port: u16,
    pub peer_port: u16,
    pub metrics_port: u16,
}

/// A node with its roles and connection settings resolved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Host {
    pub name: String,
    pub address: Ipv4Addr,
    pub roles: Vec<&'static str>,
    pub tags: Vec<Name>,
    pub failure_domains: DomainNames,
    pub etcd_members: Vec<EtcdMember>,
    pub is_nas: bool,
    pub failover_priority: u8,
    /// True if Patroni must not choose the node as a synchronous standby.
    pub nosync: bool,
    /// The node's position in the inventory, counted from 0. The NAS comes last.
    pub index: usize,
    /// The host name or IP address to which hacluster connects.
    pub ssh_host: String,
    pub ssh_user: String,
    pub ssh_port: u16,
    pub ssh_jump: Vec<JumpHost>,
    pub interface: Option<String>,
    /// The subnet of the node's site.
    pub subnet: Cidr,
    /// The path of the node's table, for `Inventory::location_of`: `node[0]` or `truenas`.
    pub path: String,
}

impl Host {
    pub fn has(&self, role: &str) -> bool {
        self.roles.contains(&role)
    }

    /// Returns true if hacluster connects to another address or name than the node's cluster address.
    pub fn has_own_ssh_host(&self) -> bool {
        self.ssh_host.parse() != Ok(self.address)
    }

    /// Returns true if the selector `@word` matches a role or tag of the node.
    pub fn belongs(&self, word: &str) -> bool {
        self.has(word) || self.tags.iter().any(|tag| &**tag == word)
    }

    /// Returns true if `selector` is the node's name, or `@` followed by one of its roles or tags.
    pub fn is_selected_by(&self, selector: &str) -> bool {
        selector.strip_prefix('@').map_or(self.name == selector, |word| self.belongs(word))
    }

    /// Returns true for the TrueNAS system that runs the NAS node.
    pub fn is_truenas(&self) -> bool {
        self.has(TRUENAS)
    }

    /// Returns true for a system that runs nodes, but is not a cluster member itself.
    pub fn is_hypervisor(&self) -> bool {
        self.is_truenas() || self.path.starts_with(HYPERVISOR)
    }
}

/// Returns all nodes: the `[[node]]` tables in file order, then the NAS, then the TrueNAS system if
/// `truenas.runs_on` is set, then the other hypervisors.
pub fn hosts(tables: &Tables) -> Vec<Host> {
    let mut hosts: Vec<Host> = (0..tables.node.len()).map(|index| node(tables, index)).collect();
    if tables.truenas.enabled.on() {
        hosts.push(nas(tables, hosts.len()));
        hosts.extend(tables.truenas.runs_on.map(|address| truenas_host(tables, address, hosts.len())));
    }
    for table in hypervisors(tables) {
        hosts.push(hypervisor(tables, &table, hosts.len()));
    }
    hosts
}

fn node(tables: &Tables, index: usize) -> Host {
    let node = &tables.node[index];
    let tags = tags(tables, node.address, &node.tags);
    let seat = NodeAttributes { name: &node.name, tags: &tags, address: node.address, index, is_nas: false };
    let roles = roles(tables, &seat, &node.roles);
    let votes = u32::from(roles.contains(&"etcd"));
    let domains = [&node.site, &node.power_feed, &node.hypervisor].map(Option::as_ref);
    let (user, port) = if node.container.is_some() {
        (GUEST_SSH_USER, GUEST_SSH_PORT)
    } else {
        (&*tables.ssh.user, tables.ssh.port)
    };
    Host {
        name: node.name.to_string(),
        failure_domains: domain_names(tables, node.address, domains),
        address: node.address,
        etcd_members: members(tables, &node.name, node.address, votes, false),
        roles,
        tags,
        is_nas: false,
        failover_priority: node.failover_priority,
        nosync: node.nosync,
        index,
        ssh_host: ssh_host(node.ssh_host.as_deref(), node.address),
        ssh_user: node.user.as_deref().unwrap_or(user).to_owned(),
        ssh_port: node.port.unwrap_or(port),
        ssh_jump: node.jump.as_ref().unwrap_or(&tables.ssh.jump).clone(),
        interface: interface(tables, node.address, node.interface.as_deref()),
        subnet: tables.lan_meant(node.address).subnet,
        path: format!("node[{index}]"),
    }
}

/// The known properties of a node that was deleted from the inventory.
#[derive(Debug)]
pub(crate) struct FormerNode<'a> {
    pub(crate) name: &'a str,
    pub(crate) address: Ipv4Addr,
    pub(crate) roles: Vec<&'static str>,
    pub(crate) site: Option<String>,
    pub(crate) tags: Vec<String>,
    /// The names of the node's etcd members.
    pub(crate) etcd_members: Vec<String>,
}

/// Returns the host for a former node, which has the SSH settings of the first node.
pub(crate) fn former_node(tables: &Tables, former: FormerNode<'_>, index: usize) -> Host {
    let FormerNode { name, address, roles, site, tags: own_tags, etcd_members } = former;
    let own_tags: Vec<Name> = own_tags.iter().map(|tag| tag.as_str().into()).collect();
    let is_lettered = etcd_members.iter().any(|member| member != name);
    let count = etcd_members.len().try_into().unwrap_or_default();
    Host {
        name: name.to_owned(),
        address,
        roles,
        tags: tags(tables, address, &own_tags),
        failure_domains: domain_names(
            tables,
            address,
            [site.as_deref().map(Name::from).as_ref(), None, None],
        ),
        etcd_members: members(tables, name, address, count, is_lettered),
        index,
        ssh_host: address.to_string(),
        subnet: tables.lan_meant(address).subnet,
        ..node(tables, 0)
    }
}

fn nas(tables: &Tables, index: usize) -> Host {
    let nas = &tables.truenas;
    let tags = tags(tables, nas.address, &nas.tags);
    let seat = NodeAttributes { name: &nas.name, tags: &tags, address: nas.address, index, is_nas: true };
    let roles = roles(tables, &seat, &nas.roles);
    let votes = if roles.contains(&"etcd") { nas.etcd_members } else { 0 };
    // With `runs_on`, the SSH settings and the interface in `[truenas]` apply to TrueNAS itself. The NAS node
    // keeps the settings that hacluster created it with.
    let is_app = nas.runs_on.is_some();
    let domains = [&nas.site, &nas.power_feed, &nas.hypervisor].map(Option::as_ref);
    Host {
        name: nas.name.to_string(),
        failure_domains: domain_names(tables, nas.address, domains),
        address: nas.address,
        etcd_members: members(tables, &nas.name, nas.address, votes, true),
        roles,
        tags,
        is_nas: true,
        failover_priority: nas.failover_priority,
        nosync: nas.nosync,
        index,
        ssh_host: ssh_host(nas.ssh_host.as_deref().filter(|_| !is_app), nas.address),
        ssh_user: if is_app { GUEST_SSH_USER.to_owned() } else { truenas_user(tables) },
        ssh_port: if is_app { GUEST_SSH_PORT } else { nas.port.unwrap_or(tables.ssh.port) },
        ssh_jump: nas.jump.as_ref().unwrap_or(&tables.ssh.jump).clone(),
        interface: interface(tables, nas.address, nas.interface.as_deref()).filter(|_| !is_app),
        subnet: tables.lan_meant(nas.address).subnet,
        path: "truenas".to_owned(),
    }
}

fn ssh_host(own: Option<&str>, address: Ipv4Addr) -> String {
    own.map_or_else(|| address.to_string(), str::to_owned)
}

fn truenas_user(tables: &Tables) -> String {
    tables.truenas.user.as_ref().unwrap_or(&tables.ssh.user).to_string()
}

/// Returns the TrueNAS system, which runs the NAS node but is not a cluster member.
fn truenas_host(tables: &Tables, address: Ipv4Addr, index: usize) -> Host {
    let nas = &tables.truenas;
    Host {
        name: TRUENAS.to_owned(),
        address,
        etcd_members: Vec::new(),
        roles: vec![TRUENAS],
        tags: Vec::new(),
        failure_domains: DomainNames::new(),
        is_nas: false,
        failover_priority: 0,
        nosync: false,
        index,
        ssh_host: ssh_host(nas.ssh_host.as_deref(), address),
        ssh_user: truenas_user(tables),
        ssh_port: nas.port.unwrap_or(tables.ssh.port),
        ssh_jump: nas.jump.as_ref().unwrap_or(&tables.ssh.jump).clone(),
        interface: nas.interface.as_deref().map(str::to_owned),
        subnet: tables.lan_meant(address).subnet,
        path: "truenas".to_owned(),
    }
}

fn hypervisor(tables: &Tables, table: &DeclaredTable<'_>, index: usize) -> Host {
    let address = table.text("address").parse().unwrap_or(Ipv4Addr::UNSPECIFIED);
    Host {
        name: table.text("name").to_owned(),
        roles: vec![HYPERVISOR],
        ssh_host: address.to_string(),
        ssh_user: table.text("user").to_owned(),
        ssh_port: table.port("port").unwrap_or(tables.ssh.port),
        ssh_jump: tables.ssh.jump.clone(),
        interface: None,
        path: table.path.clone(),
        ..truenas_host(tables, address, index)
    }
}

/// Returns the node's own tags plus the name of its site.
fn tags(tables: &Tables, address: Ipv4Addr, own: &[Name]) -> Vec<Name> {
    let site = tables.lan_of(address).and_then(|lan| lan.name);
    own.iter().chain(site).cloned().collect()
}

fn interface(tables: &Tables, address: Ipv4Addr, own: Option<&str>) -> Option<String> {
    let overlay = Overlay::of(tables).map(|overlay| overlay.interface);
    overlay.or(own).or_else(|| tables.lan_of(address)?.interface).map(str::to_owned)
}

/// The letters that distinguish the names of etcd members on one node. A node can therefore have at most 26
/// members.
const MEMBER_SUFFIXES: std::ops::RangeInclusive<char> = 'a'..='z';

/// Returns the etcd members of a node. With `lettered`, even a single member gets a suffix, so that it keeps
/// its name and data when other members are added or removed.
fn members(tables: &Tables, host: &str, address: Ipv4Addr, count: u32, lettered: bool) -> Vec<EtcdMember> {
    let etcd = &tables.etcd;
    (0u16..)
        .zip(MEMBER_SUFFIXES)
        .zip(0..count)
        .map(|((at, letter), _)| {
            let [client_port, peer_port, metrics_port] =
                [etcd.client_port, etcd.peer_port, etcd.metrics_port].map(|base| member_port(base, at));
            EtcdMember {
                name: if lettered { format!("{host}-{letter}") } else { host.to_owned() },
                client_url: format!("https://{address}:{client_port}"),
                peer_url: format!("https://{address}:{peer_port}"),
                metrics_url: format!("http://{address}:{metrics_port}"),
                client_port,
                peer_port,
                metrics_port,
            }
        })
        .collect()
}
