//! Owns a host as templates and playbooks see it, with its etcd members.
//! Must not know why it has its roles.

use std::net::Ipv4Addr;

use serde::Serialize;

use super::address::Cidr;
use super::jump::JumpHost;
use super::port_map::member_port;
use super::role::Seat;
use super::roles::roles;
use super::tables::Tables;
use super::text::Name;

/// TrueNAS, as a host and as its role.
const CARRIER: &str = "truenas";
/// How one logs in to a machine that hacluster made.
const ROOT: &str = "root";
const SSH: u16 = 22;

/// A member of Patroni's etcd. URLs carry the host's address, never a name.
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

/// A machine with everything templates and playbooks ask about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Host {
    pub name: String,
    pub address: Ipv4Addr,
    pub roles: Vec<&'static str>,
    pub tags: Vec<Name>,
    pub etcd_members: Vec<EtcdMember>,
    pub is_nas: bool,
    pub failover_priority: u8,
    /// Patroni never chooses it as a synchronous standby.
    pub nosync: bool,
    /// Position in the inventory, from 0; the NAS comes last.
    pub index: usize,
    pub ssh_user: String,
    pub ssh_port: u16,
    pub ssh_jump: Vec<JumpHost>,
    pub interface: Option<String>,
    /// The LAN of its site.
    pub subnet: Cidr,
    /// Its table in the file, for `Inventory::place_of`: `node[0]` or `truenas`.
    pub path: String,
}

impl Host {
    pub fn has(&self, role: &str) -> bool {
        self.roles.contains(&role)
    }

    /// What `@word` stands for: a role, or a tag of the file.
    pub fn belongs(&self, word: &str) -> bool {
        self.has(word) || self.tags.iter().any(|tag| &**tag == word)
    }

    /// It is there to run another one.
    pub fn carries(&self) -> bool {
        self.has(CARRIER)
    }
}

/// All hosts: nodes as they stand in the file, then the NAS, and TrueNAS where the NAS is a
/// machine that it runs.
pub fn hosts(tables: &Tables) -> Vec<Host> {
    let mut hosts: Vec<Host> = (0..tables.node.len()).map(|index| node(tables, index)).collect();
    if tables.truenas.enabled.on() {
        hosts.push(nas(tables, hosts.len()));
        hosts.extend(tables.truenas.runs_on.map(|address| carrier(tables, address, hosts.len())));
    }
    hosts
}

fn node(tables: &Tables, index: usize) -> Host {
    let node = &tables.node[index];
    let tags = tags(tables, node.address, &node.tags);
    let seat = Seat { name: &node.name, tags: &tags, address: node.address, index, is_nas: false };
    let roles = roles(tables, &seat, &node.roles);
    let votes = u32::from(roles.contains(&"etcd"));
    Host {
        name: node.name.to_string(),
        address: node.address,
        etcd_members: members(tables, &node.name, node.address, votes, false),
        roles,
        tags,
        is_nas: false,
        failover_priority: node.failover_priority,
        nosync: node.nosync,
        index,
        ssh_user: node.user.as_ref().unwrap_or(&tables.ssh.user).to_string(),
        ssh_port: node.port.unwrap_or(tables.ssh.port),
        ssh_jump: node.jump.as_ref().unwrap_or(&tables.ssh.jump).clone(),
        interface: interface(tables, node.address, node.interface.as_deref()),
        subnet: tables.lan_meant(node.address).subnet,
        path: format!("node[{index}]"),
    }
}

fn nas(tables: &Tables, index: usize) -> Host {
    let nas = &tables.truenas;
    let tags = tags(tables, nas.address, &nas.tags);
    let seat = Seat { name: &nas.name, tags: &tags, address: nas.address, index, is_nas: true };
    let roles = roles(tables, &seat, &nas.roles);
    let votes = if roles.contains(&"etcd") { nas.etcd_members } else { 0 };
    // Then the way in that the file names is that to TrueNAS, and the machine is as it was made.
    let made = nas.runs_on.is_some();
    Host {
        name: nas.name.to_string(),
        address: nas.address,
        etcd_members: members(tables, &nas.name, nas.address, votes, true),
        roles,
        tags,
        is_nas: true,
        failover_priority: nas.failover_priority,
        nosync: nas.nosync,
        index,
        ssh_user: if made { ROOT.to_owned() } else { user(tables) },
        ssh_port: if made { SSH } else { nas.port.unwrap_or(tables.ssh.port) },
        ssh_jump: nas.jump.as_ref().unwrap_or(&tables.ssh.jump).clone(),
        interface: interface(tables, nas.address, nas.interface.as_deref()).filter(|_| !made),
        subnet: tables.lan_meant(nas.address).subnet,
        path: "truenas".to_owned(),
    }
}

fn user(tables: &Tables) -> String {
    tables.truenas.user.as_ref().unwrap_or(&tables.ssh.user).to_string()
}

/// TrueNAS itself, which has no part in the cluster.
fn carrier(tables: &Tables, address: Ipv4Addr, index: usize) -> Host {
    let nas = &tables.truenas;
    Host {
        name: CARRIER.to_owned(),
        address,
        etcd_members: Vec::new(),
        roles: vec![CARRIER],
        tags: Vec::new(),
        is_nas: false,
        failover_priority: 0,
        nosync: false,
        index,
        ssh_user: user(tables),
        ssh_port: nas.port.unwrap_or(tables.ssh.port),
        ssh_jump: nas.jump.as_ref().unwrap_or(&tables.ssh.jump).clone(),
        interface: nas.interface.as_deref().map(str::to_owned),
        subnet: tables.lan_meant(address).subnet,
        path: "truenas".to_owned(),
    }
}

/// Those of its table, and the name of its site.
fn tags(tables: &Tables, address: Ipv4Addr, own: &[Name]) -> Vec<Name> {
    let site = tables.lan_of(address).and_then(|lan| lan.name);
    own.iter().chain(site).cloned().collect()
}

fn interface(tables: &Tables, address: Ipv4Addr, own: Option<&str>) -> Option<String> {
    own.or_else(|| tables.lan_of(address)?.interface).map(str::to_owned)
}

/// Most members one host is given names for: a to z.
const LETTERS: std::ops::RangeInclusive<char> = 'a'..='z';

/// `lettered` even where there is one: another may come and go, and the first
/// keeps its name and its data.
fn members(tables: &Tables, host: &str, address: Ipv4Addr, count: u32, lettered: bool) -> Vec<EtcdMember> {
    let etcd = &tables.etcd;
    (0u16..)
        .zip(LETTERS)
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
