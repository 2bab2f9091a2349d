//! The VIPs that fail over between nodes through VRRP.

use std::net::Ipv4Addr;

use serde::Serialize;

use crate::inventory::product::tables::BuiltIn;

/// A VRRP virtual router: one VIP that a group of nodes shares.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VirtualRouter {
    /// The key in `[vip]`, which names the service behind the VIP.
    pub name: &'static str,
    pub address: Ipv4Addr,
    /// The VRRP virtual router ID, from 1 to 255.
    pub id: u32,
    /// The role of the nodes that can hold the VIP.
    pub on: &'static str,
}

impl VirtualRouter {
    /// Returns the path of the inventory key.
    pub fn path(&self) -> String {
        format!("vip.{}", self.name)
    }
}

impl BuiltIn {
    /// Returns the virtual routers of the enabled services, starting with the database.
    pub fn virtual_routers(&self) -> Vec<VirtualRouter> {
        let router = |name, on, id: Option<u32>| {
            move |address: Ipv4Addr| {
                let id = id.unwrap_or_else(|| address.octets()[3].into());
                VirtualRouter { name, address, id, on }
            }
        };
        let database = self.vip.database.filter(|_| self.postgres.enabled.on());
        let kubernetes = self.vip.kubernetes.filter(|_| self.k3s.enabled.on());
        let database = database.map(router("database", "patroni", self.vip.virtual_router_id));
        database.into_iter().chain(kubernetes.map(router("kubernetes", "k3s", None))).collect()
    }
}
