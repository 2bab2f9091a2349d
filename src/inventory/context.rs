//! The variables that templates and playbook expressions can read.

use std::collections::BTreeSet;

use minijinja::value::{Serde, Value as TemplateValue};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::dns_records::dns_records;
use super::host::Host;
use super::memory::reservations;
use super::namesake::{BUILT_IN_VIEW, with_built_in_hosts};
use super::ports::{ports, reach, sources_within};
use super::quorum::Votes;
use super::tables::Tables;
use super::value::service_names::endpoint_authority;
use super::virtual_router::VirtualRouter;
use crate::inventory::product::app::{DockerApp, cron_jobs, ingress_apps, redis_apps};
use crate::inventory::product::dr::{region_slot, region_variables};
use crate::inventory::product::edge::Route;
use crate::inventory::product::k3s::pinned_images::image_digests;
use crate::inventory::product::k3s::reserved_memory::reserved_memory;
use crate::inventory::product::overlay::{ManagementOverlay, Overlay, WIREGUARD};
use crate::inventory::product::postgres::contents::Contents;
use crate::inventory::product::postgres::objects::PostgresInstance;
use crate::inventory::product::postgres::server::Server;
use crate::inventory::product::postgres::sizing::NodeSizing;
use crate::inventory::product::proxmox::Guest;
use crate::inventory::product::vip_provider::provider_vips;

/// Builds the template context: every table with its defaults, plus `hosts` and `computed`.
pub(super) fn context(tables: &Tables, hosts: &[Host]) -> Value {
    let mut context = match to_json(tables) {
        Value::Object(map) => map,
        _ => Map::new(),
    };
    context.insert("computed".to_owned(), computed(tables, hosts));
    context.extend(tables.built_in_view().map(|view| (BUILT_IN_VIEW.to_owned(), view)));
    let reservations = reservations(tables);
    context.insert(
        "hosts".to_owned(),
        hosts.iter().map(|host| host_variables(tables, host, &reservations)).collect(),
    );
    Value::Object(context)
}

/// Converts the result of [`Inventory::context`](super::Inventory::context) into the variables of templates.
///
/// In JSON, `host.apps` holds indices into `computed.docker_apps`. Each application lists its nodes, so a copy
/// for each node would need quadratic memory. Template values can be shared instead.
pub fn template_variables(context: &Value) -> TemplateValue {
    let variables = TemplateValue::from(Serde(context));
    let apps = variables.get_attr("computed").and_then(|computed| computed.get_attr("docker_apps"));
    let (Ok(apps), Ok(hosts)) = (apps, variables.get_attr("hosts").and_then(|hosts| hosts.try_iter())) else {
        return variables;
    };
    let with_apps = |host: TemplateValue| {
        let indices = host.get_attr("apps").and_then(|indices| indices.try_iter()).into_iter().flatten();
        let apps: Vec<_> = indices.filter_map(|index| apps.get_item(&index).ok()).collect();
        minijinja::context! { apps => TemplateValue::from(apps), ..host }
    };
    with_built_in_hosts(
        minijinja::context! { hosts => hosts.map(with_apps).collect::<TemplateValue>(), ..variables },
    )
}

fn computed(tables: &Tables, hosts: &[Host]) -> Value {
    let members = || hosts.iter().flat_map(|host| host.etcd_members.iter().map(move |member| (host, member)));
    let endpoints: Vec<String> =
        members().map(|(host, member)| format!("{}:{}", host.address, member.client_port)).collect();
    let cluster: Vec<String> =
        members().map(|(_, member)| format!("{}={}", member.name, member.peer_url)).collect();
    let servers = || hosts.iter().filter(|host| host.has("k3s"));
    let roles = tables.catalog.roles().map(|role| (role.to_owned(), hosts_with_role(hosts, role)));
    let votes = Votes::of(hosts);
    let (postgres, etcd) = (&tables.postgres, &tables.etcd);
    let mut computed = json!({
        "etcd_endpoints": endpoints,
        "etcd_initial_cluster": cluster.join(","),
        "subnets": tables.lans().map(|lan| lan.subnet).collect::<Vec<_>>(),
        "k3s_cluster": servers().map(|host| format!("{}={}", host.name, host.address)).collect::<Vec<_>>().join(","),
        "k3s_addresses": servers().map(|host| host.address).collect::<Vec<_>>(),
        "ingress_nodes": ingress_nodes(tables, hosts),
        "image_digests": image_digests(tables),
        "dns_records": dns_records(tables),
        "with": roles.collect::<Map<_, _>>(),
        "containers": Guest::all(tables).iter().map(Guest::variables).collect::<Vec<_>>(),
        "s3_host": endpoint_authority(&tables.s3.endpoint),
        "step_timeout": tables.ssh.step_timeout.length().as_secs(),
        "ttl": postgres.ttl,
        "loop_wait": postgres.loop_wait,
        "retry_timeout": postgres.retry_timeout,
        "etcd_heartbeat": etcd.heartbeat_interval,
        "etcd_election": etcd.election_timeout,
        "vrrp_advert": seconds(postgres.preset.timing().vrrp_advert),
        // True during a password rotation. The real value comes from the secrets, not the inventory.
        "rotating": false,
        "votes": votes.total(),
        "quorum": votes.quorum(),
        "vote_margin": votes.margin(),
    });
    computed["restore_test_node"] = json!(restore_test_node(tables, hosts));
    add_networking(tables, hosts, &mut computed);
    add_database_objects(tables, &mut computed);
    add_applications(tables, hosts, &mut computed);
    computed
}

/// Returns the last member that is not the backup host, or else the backup host.
fn restore_test_node<'t>(tables: &'t Tables, hosts: &'t [Host]) -> Option<&'t str> {
    let backup_host = tables.setting("backup.host").and_then(Value::as_str);
    let members = hosts.iter().filter(|host| host.has("patroni")).map(|host| host.name.as_str());
    members.rev().find(|name| Some(*name) != backup_host).or(backup_host)
}

/// Adds the VIPs, the overlay and the sources that the firewall admits.
fn add_networking(tables: &Tables, hosts: &[Host], computed: &mut Value) {
    computed["reach"] = json!(reach(tables, hosts));
    computed["virtual_routers"] = virtual_routers(tables, hosts);
    computed["provider_vips"] =
        hosts.iter().map(|host| (host.name.clone(), to_json(&provider_vips(tables, host)))).collect();
    computed["overlay"] = json!(Overlay::declared(tables).map(|overlay| overlay.variables(tables)));
    let management = ManagementOverlay::of(tables);
    if Overlay::declared(tables).is_some() {
        let subnet = management.map_or(tables.network.subnet, |management| management.subnet);
        computed["overlay"]["sources"] = json!(sources_within(tables, hosts, subnet));
    }
    if let Some(management) = management.filter(|management| management.overlay == WIREGUARD) {
        let nodes = hosts.iter().filter(|host| host.has(WIREGUARD.name));
        computed["overlay"]["addresses"] =
            nodes.map(|host| (host.name.clone(), json!(management.address_of(host.address)))).collect();
    }
}

/// Adds the applications and their jobs, and the routes of the edge.
fn add_applications(tables: &Tables, hosts: &[Host], computed: &mut Value) {
    let routes = if tables.has_built_in("edge") { Route::all(tables, hosts) } else { Vec::new() };
    computed["container_network"] = json!(tables.container_network());
    computed["docker_apps"] = DockerApp::all(tables).iter().map(|app| app.variables(hosts)).collect();
    computed["nomad_apps"] = DockerApp::on_nomad(tables).iter().map(|app| app.variables(hosts)).collect();
    computed["redis_apps"] = redis_apps(tables);
    computed["cron_jobs"] = cron_jobs(tables);
    computed["ingress_apps"] = ingress_apps(tables);
    computed["edge_names"] = json!(routes.iter().flat_map(|route| &route.names).collect::<BTreeSet<_>>());
    computed["edge_routes"] = to_json(&routes);
}

/// Adds the lists of users, databases and other objects of each PostgreSQL instance, and the other regions.
fn add_database_objects(tables: &Tables, computed: &mut Value) {
    computed["regions"] = region_variables(tables);
    computed["region_slot"] = region_slot(tables).into();
    let instances = [("postgres", PostgresInstance::Cluster), ("timescaledb", PostgresInstance::Timescaledb)];
    for (name, instance) in instances {
        computed[format!("{name}_server")] = Server::of(tables, instance).variables();
        for (kind, list) in Contents::of(tables, instance).lists() {
            computed[format!("{name}_{kind}")] = list;
        }
    }
}

/// Returns keepalived's virtual routers, each with the nodes that can hold its VIP.
fn virtual_routers(tables: &Tables, hosts: &[Host]) -> Value {
    let with_candidates = |router: &VirtualRouter| {
        let mut value = to_json(router);
        let is_on_lan = |host: &&Host| tables.share_a_lan(router.address, host.address);
        let candidates =
            hosts.iter().filter(|host| host.has("keepalived") && host.has(router.on)).filter(is_on_lan);
        value["hosts"] = candidates.map(name_and_address).collect();
        value
    };
    tables.virtual_routers().iter().map(with_candidates).collect()
}

/// Returns the Kubernetes nodes that can hold the ingress VIP.
fn ingress_nodes<'h>(tables: &Tables, hosts: &'h [Host]) -> Vec<&'h str> {
    let is_on_lan = |host: &&Host| tables.vip.ingress.is_none_or(|vip| tables.share_a_lan(vip, host.address));
    hosts.iter().filter(|host| host.has("k3s")).filter(is_on_lan).map(|host| host.name.as_str()).collect()
}

fn host_variables(tables: &Tables, host: &Host, reservations: &[(&str, u64)]) -> Value {
    let mut value = to_json(host);
    value["ports"] = to_json(&ports(tables, host));
    let apps = DockerApp::all(tables).into_iter().enumerate();
    value["apps"] =
        apps.filter(|(_, app)| !app.is_on_nomad && app.runs_on(host)).map(|(index, _)| index).collect();
    value["reserved_memory"] = json!(reserved_memory(tables, host));
    value["sizing"] = to_json(&NodeSizing::of(tables, host, reservations));
    value
}

/// Returns the name and address of each node that has `role`.
fn hosts_with_role(hosts: &[Host], role: &str) -> Value {
    hosts.iter().filter(|host| host.has(role)).map(name_and_address).collect()
}

fn name_and_address(host: &Host) -> Value {
    json!({ "name": host.name, "address": host.address })
}

/// Converts hundredths of a second to seconds. Whole numbers render as `1`, not `1.0`.
fn seconds(hundredths: u32) -> Value {
    if hundredths.is_multiple_of(100) {
        json!(hundredths / 100)
    } else {
        json!(f64::from(hundredths) / 100.0)
    }
}

/// Serialises `value`. This cannot fail for inventory types; a failure would surface as a missing template
/// variable.
fn to_json<T: Serialize>(value: &T) -> Value {
    serde_json::to_value(value).unwrap_or_default()
}
