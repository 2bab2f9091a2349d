//! Owns the values that templates and expressions see.
//! Must not know any template.

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::contents::Contents;
use super::declared::Of;
use super::host::{Host, hosts};
use super::ports::{ports, reach};
use super::quorum::Votes;
use super::reserved_memory::reserved_memory;
use super::role::names;
use super::service_names::endpoint_authority;
use super::tables::Tables;
use super::virtual_router::VirtualRouter;

/// Every table with its defaults, `hosts`, and `computed`.
pub(super) fn context(tables: &Tables) -> Value {
    let hosts = hosts(tables);
    let mut context = match plain(tables) {
        Value::Object(map) => map,
        _ => Map::new(),
    };
    context.insert("computed".to_owned(), computed(tables, &hosts));
    context.insert("hosts".to_owned(), hosts.iter().map(|host| with_ports(tables, host)).collect());
    Value::Object(context)
}

fn computed(tables: &Tables, hosts: &[Host]) -> Value {
    let members = || hosts.iter().flat_map(|host| host.etcd_members.iter().map(move |member| (host, member)));
    let endpoints: Vec<String> =
        members().map(|(host, member)| format!("{}:{}", host.address, member.client_port)).collect();
    let cluster: Vec<String> =
        members().map(|(_, member)| format!("{}={}", member.name, member.peer_url)).collect();
    let servers = hosts.iter().filter(|host| host.has("k3s"));
    let servers: Vec<String> = servers.map(|host| format!("{}={}", host.name, host.address)).collect();
    let addresses: Vec<_> = hosts.iter().filter(|host| host.has("k3s")).map(|host| host.address).collect();
    let own = tables.catalog.components().map(|one| (one.name.to_owned(), with_role(hosts, one.name)));
    let votes = Votes::of(hosts);
    let (postgres, etcd) = (&tables.postgres, &tables.etcd);
    let mut computed = json!({
        "etcd_endpoints": endpoints,
        "etcd_initial_cluster": cluster.join(","),
        "subnets": tables.lans().map(|lan| lan.subnet).collect::<Vec<_>>(),
        "k3s_cluster": servers.join(","),
        "k3s_addresses": addresses,
        "ingress_nodes": ingress_nodes(tables, hosts),
        "with": names().map(|role| (role.to_owned(), with_role(hosts, role))).chain(own).collect::<Map<_, _>>(),
        "virtual_routers": virtual_routers(tables, hosts),
        "reach": reach(tables, hosts),
        "s3_host": endpoint_authority(&tables.s3.endpoint),
        "ttl": postgres.ttl,
        "loop_wait": postgres.loop_wait,
        "retry_timeout": postgres.retry_timeout,
        "etcd_heartbeat": etcd.heartbeat_interval,
        "etcd_election": etcd.election_timeout,
        "vrrp_advert": seconds(postgres.preset.timing().vrrp_advert),
        // Whether hosts may know older passwords: the secrets say, not the file.
        "rotating": false,
        "votes": votes.total(),
        "quorum": votes.quorum(),
        "vote_margin": votes.margin(),
    });
    for (name, of) in [("postgres", Of::Cluster), ("timescaledb", Of::Timescaledb)] {
        for (kind, list) in Contents::of(tables, of).lists() {
            computed[format!("{name}_{kind}")] = list;
        }
    }
    computed
}

/// What keepalived is told, each with the hosts that may have it.
fn virtual_routers(tables: &Tables, hosts: &[Host]) -> Value {
    let known = |router: &VirtualRouter| {
        let mut value = plain(router);
        let near = |host: &&Host| tables.share_a_lan(router.address, host.address);
        let carry = hosts.iter().filter(|host| host.has("keepalived") && host.has(router.on)).filter(near);
        value["hosts"] = carry.map(name_and_address).collect();
        value
    };
    tables.virtual_routers().iter().map(known).collect()
}

/// Nodes of Kubernetes that the ingress VIP can move to.
fn ingress_nodes<'h>(tables: &Tables, hosts: &'h [Host]) -> Vec<&'h str> {
    let near = |host: &&Host| tables.vip.ingress.is_none_or(|vip| tables.share_a_lan(vip, host.address));
    hosts.iter().filter(|host| host.has("k3s")).filter(near).map(|host| host.name.as_str()).collect()
}

fn with_ports(tables: &Tables, host: &Host) -> Value {
    let mut value = plain(host);
    value["ports"] = plain(&ports(tables, host));
    value["reserved_memory"] = json!(reserved_memory(tables, host));
    value
}

/// Name and address of each host that does a role's work.
fn with_role(hosts: &[Host], role: &str) -> Value {
    hosts.iter().filter(|host| host.has(role)).map(name_and_address).collect()
}

fn name_and_address(host: &Host) -> Value {
    json!({ "name": host.name, "address": host.address })
}

/// Hundredths of a second as seconds: `0.3`, and `1` rather than `1.0`.
fn seconds(hundredths: u32) -> Value {
    if hundredths.is_multiple_of(100) {
        json!(hundredths / 100)
    } else {
        json!(f64::from(hundredths) / 100.0)
    }
}

/// Our types always serialise; a bug would show as a missing value in a strict template.
fn plain<T: Serialize>(value: &T) -> Value {
    serde_json::to_value(value).unwrap_or_default()
}
