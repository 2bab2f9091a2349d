//! The hypervisors of an inventory, and the nodes that are containers on them.

use std::net::Ipv4Addr;

use serde_json::{Value, json};

use crate::inventory::cluster::{Container, Node};
use crate::inventory::product::overlay::Overlay;
use crate::inventory::tables::{DeclaredTable, Tables};
use crate::inventory::value::address::Cidr;

/// The name of the hypervisors' table and role.
pub(crate) const HYPERVISOR: &str = "proxmox";

pub(crate) fn hypervisors(tables: &Tables) -> Vec<DeclaredTable<'_>> {
    if tables.has_built_in(HYPERVISOR) { tables.enabled_tables(HYPERVISOR) } else { Vec::new() }
}

/// A node that is a container, with its network settings resolved. Validation rejects missing settings.
#[derive(Debug)]
pub(crate) struct Guest<'t> {
    pub(crate) index: usize,
    pub(crate) node: &'t Node,
    pub(crate) container: &'t Container,
    pub(crate) hypervisor: DeclaredTable<'t>,
    pub(crate) address: Option<Ipv4Addr>,
    pub(crate) subnet: Option<Cidr>,
    pub(crate) gateway: Option<Ipv4Addr>,
}

impl<'t> Guest<'t> {
    pub(crate) fn all(tables: &'t Tables) -> Vec<Self> {
        (0..tables.node.len()).filter_map(|index| Self::of(tables, index)).collect()
    }

    pub(crate) fn of(tables: &'t Tables, index: usize) -> Option<Self> {
        let node = &tables.node[index];
        let (container, name) = (node.container.as_ref()?, node.hypervisor.as_deref()?);
        let hypervisor = hypervisors(tables).into_iter().find(|table| table.text("name") == name)?;
        let (address, lan) = match Overlay::of(tables) {
            Some(_) => (node.ssh_host.as_deref().and_then(|own| own.parse().ok()), None),
            None => (Some(node.address), tables.lan_of(node.address)),
        };
        let subnet = Cidr::parse(hypervisor.text("subnet")).ok().or(lan.as_ref().map(|lan| lan.subnet));
        let gateway = hypervisor.text("gateway").parse().ok().or(lan.and_then(|lan| lan.gateway));
        Some(Self {
            index,
            node,
            container,
            hypervisor,
            address: container.address.or(address),
            subnet,
            gateway,
        })
    }

    /// Returns an item of the template variable `computed.containers`.
    pub(crate) fn variables(&self) -> Value {
        let mut variables = json!(self.container);
        variables["name"] = json!(self.node.name);
        variables["address"] = json!(self.address);
        variables["prefix"] = json!(self.subnet.map(Cidr::prefix));
        variables["gateway"] = json!(self.gateway);
        variables["hypervisor"] = self.hypervisor.values.clone();
        variables
    }

    /// Returns the command with which the hypervisor prints the fingerprint of the container's host key.
    pub(crate) fn fingerprint_command(&self) -> String {
        format!("pct exec {} -- ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub", self.container.id)
    }
}
