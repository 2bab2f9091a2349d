//! The scripts that evict a node's pods before it goes down, and admit pods again afterwards.

use std::time::Duration;

use crate::base::shell::quote;
use crate::facts::View;
use crate::inventory::Host;
use crate::playbook::group::GroupId;
use crate::playbook::resource::Script;

const FUNCTIONS: &str = include_str!("drain.sh");

/// The drain of one Kubernetes node.
pub(crate) struct NodeDrain<'a> {
    node: &'a str,
    hosts: &'a [Host],
}

impl<'a> NodeDrain<'a> {
    /// Returns `None` if `node` is not a Kubernetes node, or if no other node could run its pods.
    pub(crate) fn new(hosts: &'a [Host], node: &'a Host) -> Option<Self> {
        let has_peers = hosts.iter().any(|host| host.has("k3s_node") && host.name != node.name);
        (node.has("k3s_node") && has_peers).then_some(Self { node: &node.name, hosts })
    }

    /// Returns the server on which the scripts must run, because agents have no credentials for kubectl. A
    /// healthy server is preferred. Returns `None` if Kubernetes has not been installed yet.
    pub(crate) fn server(&self, view: &View) -> Option<&'a str> {
        let is_down = |host: &str| !GroupId::K3S.is_member_healthy(host, None, view);
        let servers = self.hosts.iter().filter(|host| host.has("k3s")).map(|host| &host.name);
        let server = servers.min_by_key(|name| (is_down(name), view.unreachable.contains(name)))?;
        let may_be_installed = GroupId::K3S.is_formed(view)
            || self.hosts.iter().any(|host| host.has("k3s") && view.unreachable.contains(&host.name));
        may_be_installed.then_some(server)
    }

    pub(crate) fn drain_script(&self, timeout: Duration) -> Script {
        Script::new(format!("{FUNCTIONS}drain {} {}", quote(self.node), timeout.as_secs()))
    }

    pub(crate) fn uncordon_script(&self) -> Script {
        Script::new(format!("{FUNCTIONS}uncordon {}", quote(self.node)))
    }
}
