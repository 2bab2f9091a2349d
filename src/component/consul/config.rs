//! The datacenters of Consul.

use std::collections::BTreeMap;

use crate::inventory::host::Host;

/// Returns the names of the servers in each datacenter that has an agent. The macro `datacenter` in
/// `templates/consul/macros.j2` assigns the nodes in the same way.
pub(super) fn servers_by_datacenter(hosts: &[Host]) -> BTreeMap<&str, Vec<&str>> {
    let mut datacenters = BTreeMap::<_, Vec<_>>::new();
    for host in hosts.iter().filter(|host| host.has("consul")) {
        let name = host.failure_domains.get("site").map_or("dc1", String::as_str);
        datacenters.entry(name).or_default().extend(host.has("consul_server").then_some(&*host.name));
    }
    datacenters
}
