//! Tracks the addresses that the inventory uses, and suggests unused ones for hints.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use crate::base::hint::{Edit, Hint};
use crate::base::problem::MAX_PROBLEMS;
use crate::inventory::Inventory;

/// The static address of a machine, with the path of the key that sets it.
pub(crate) struct MachineAddress {
    pub(crate) address: Ipv4Addr,
    pub(crate) path: String,
    /// The machine as messages name it, such as `node "node1"` or `the NAS "nas"`.
    pub(crate) description: String,
}

/// Returns the addresses of the nodes, the NAS and the TrueNAS host.
pub(crate) fn machines(inventory: &Inventory) -> Vec<MachineAddress> {
    let node = |(index, node): (usize, &crate::inventory::Node)| MachineAddress {
        address: node.address,
        path: format!("node[{index}].address"),
        description: format!("node \"{}\"", node.name),
    };
    let mut machines: Vec<MachineAddress> = inventory.node.iter().enumerate().map(node).collect();
    let nas = &inventory.truenas;
    if nas.enabled.on() {
        let description = format!("the NAS \"{}\"", nas.name);
        machines.push(MachineAddress {
            address: nas.address,
            path: "truenas.address".to_owned(),
            description,
        });
        machines.extend(nas.runs_on.map(|address| MachineAddress {
            address,
            path: "truenas.runs_on".to_owned(),
            description: "TrueNAS".to_owned(),
        }));
    }
    machines
}

/// Returns true if no machine is in `network.subnet`. The subnet is then the likely mistake, so it is
/// reported once instead of every address.
pub(crate) fn is_subnet_wrong(inventory: &Inventory) -> bool {
    let machines = machines(inventory);
    let subnet = inventory.network.subnet;
    !machines.is_empty() && !machines.iter().any(|machine| subnet.contains(machine.address))
}

/// The maximum number of addresses to try, so that searching a /8 costs no more than a /20.
const MAX_CANDIDATES: usize = 4096;

/// Suggests unused addresses. No address is suggested for two different keys.
pub(crate) struct FreeAddresses<'i> {
    inventory: &'i Inventory,
    /// The addresses that are never suggested: those of machines, VIPs and gateways, and the first, second
    /// and last address of each subnet.
    taken: BTreeSet<Ipv4Addr>,
    /// Source lines that may contain an address. An address counts as used even if its line has an
    /// error.
    written: Vec<&'i str>,
    offered: RefCell<BTreeMap<String, Ipv4Addr>>,
}

impl<'i> FreeAddresses<'i> {
    pub(crate) fn new(inventory: &'i Inventory) -> Self {
        let mut taken: BTreeSet<Ipv4Addr> =
            inventory.vip.addresses().into_iter().map(|(_, vip)| vip).collect();
        for lan in inventory.lans() {
            let range = lan.subnet.range();
            let first = Ipv4Addr::from(u32::from(range.first).saturating_add(1));
            taken.extend([range.first, first, range.last].into_iter().chain(lan.gateway));
        }
        taken.extend(machines(inventory).iter().map(|machine| machine.address));
        let lines = inventory.source.text.lines();
        let written = lines.filter(|line| !line.starts_with('#') && line.contains('.')).collect();
        Self { inventory, taken, written, offered: RefCell::default() }
    }

    /// Returns a hint with the first free address from `near` on, wrapping around within the subnet. After
    /// `MAX_PROBLEMS` suggestions the hint is generic, because further problems are not shown.
    pub(crate) fn hint(&self, key: &str, near: Ipv4Addr) -> Hint {
        if self.offered.borrow().len() >= MAX_PROBLEMS {
            return "choose an unused address".into();
        }
        match self.offer(key, near) {
            Some(free) => Hint {
                text: format!("the next free address is {free}"),
                edit: Some(Edit::Replace(format!("\"{free}\""))),
            },
            None => format!("{} has no free address left", self.inventory.lan_meant(near).subnet).into(),
        }
    }

    /// Reserves the first free address from `near` on for `key`.
    pub(crate) fn offer(&self, key: &str, near: Ipv4Addr) -> Option<Ipv4Addr> {
        let mut offered = self.offered.borrow_mut();
        let found = offered.get(key).copied().or_else(|| {
            let others: BTreeSet<Ipv4Addr> = offered.values().copied().collect();
            self.find(near, &others)
        })?;
        offered.insert(key.to_owned(), found);
        Some(found)
    }

    fn find(&self, near: Ipv4Addr, offered: &BTreeSet<Ipv4Addr>) -> Option<Ipv4Addr> {
        let (lan, inventory) = (self.inventory.lan_meant(near).subnet.range(), self.inventory);
        let taken = |address: Ipv4Addr| {
            self.taken.contains(&address)
                || offered.contains(&address)
                || inventory.network.dhcp_range.is_some_and(|range| range.contains(address))
                || inventory.metallb.pool.iter().any(|range| range.contains(address))
                || self.written.iter().any(|line| line.contains(&address.to_string()))
        };
        let start = if lan.contains(near) { u32::from(near) } else { u32::from(lan.first) };
        let after = (start..=u32::from(lan.last)).chain(u32::from(lan.first)..start);
        after.take(MAX_CANDIDATES).map(Ipv4Addr::from).find(|address| !taken(*address))
    }
}
