//! The cluster as its inventory describes it, without playbooks, resources or secrets.

use std::path::PathBuf;

use crate::inventory::{Host, Inventory, VirtualRouter};
use crate::report::error::{Failure, Reason};

#[derive(Debug)]
pub(crate) struct Cluster {
    /// The path of the inventory.
    pub(crate) file: PathBuf,
    pub(crate) inventory: Inventory,
    pub(crate) hosts: Vec<Host>,
}

impl Cluster {
    pub(crate) fn name(&self) -> &str {
        &self.inventory.cluster.name
    }

    pub(crate) fn host_names(&self) -> Vec<&str> {
        self.hosts.iter().map(|host| host.name.as_str()).collect()
    }

    pub(crate) fn names_with_role(&self, role: &str) -> Vec<&str> {
        self.hosts.iter().filter(|host| host.has(role)).map(|host| host.name.as_str()).collect()
    }

    /// Returns the database VIP, if any node runs keepalived.
    pub(crate) fn vip(&self) -> Option<String> {
        let routers = self.virtual_routers();
        routers.iter().find(|router| router.name == "database").map(|router| router.address.to_string())
    }

    /// Returns the VIPs, or an empty list if no node runs keepalived.
    pub(crate) fn virtual_routers(&self) -> Vec<VirtualRouter> {
        let has_keepalived = self.hosts.iter().any(|host| host.has("keepalived"));
        self.inventory.virtual_routers().into_iter().filter(|_| has_keepalived).collect()
    }

    /// Fails if any of `names` is not a node of the inventory.
    pub(crate) fn check_hosts<'n>(&self, names: impl IntoIterator<Item = &'n String>) -> Result<(), Failure> {
        for name in names {
            if !self.hosts.iter().any(|host| &host.name == name) {
                let known = self.host_names();
                let message = format!("node {name} is not in {}", self.file.display());
                return Err(
                    Failure::new(Reason::Usage, message).hint(format!("known nodes: {}", known.join(", ")))
                );
            }
        }
        Ok(())
    }
}
