//! The inventory defaults that depend on another key. These defaults are resolved before
//! validation.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde_json::Value as Json;

use super::tables::BuiltIn;
use crate::inventory::firewall::LanScope;
use crate::inventory::product::postgres::objects::default_password_name;
use crate::inventory::reader::Spans;
use crate::inventory::time_count::{Milliseconds, Seconds};
use crate::inventory::value::Switch;
use crate::inventory::{AddressRange, Cidr};

/// Keys whose default is derived from another key or table, each paired with that source.
pub(crate) const DERIVED_DEFAULTS: &[(&str, &str)] = &[
    ("postgres.ttl", "postgres.preset"),
    ("postgres.loop_wait", "postgres.preset"),
    ("postgres.retry_timeout", "postgres.preset"),
    ("postgres.fast_failover_timeout", "postgres.fast_failover"),
    ("postgres.synchronous", "postgres"),
    ("postgres.synchronous_mode", "postgres"),
    ("postgres.synchronous_mode_strict", "postgres"),
    ("postgres.synchronous_node_count", "postgres"),
    ("postgres.fast_failover", "postgres"),
    ("postgres.watchdog", "postgres"),
    ("firewall.enabled", "cluster"),
    ("firewall.drop_other_ports", "firewall"),
    ("firewall.lan", "firewall"),
    ("data_backup", "backup"),
    ("data_backup.enabled", "backup"),
    ("recorder", "postgres"),
    ("recorder.enabled", "postgres"),
    ("etcd.heartbeat_interval", "postgres.preset"),
    ("etcd.election_timeout", "postgres.preset"),
    ("etcd.enabled", "postgres.enabled"),
    ("postgres.allow", "network.subnet"),
    ("postgres.data", "postgres.version"),
    ("vip.virtual_router_id", "vip.database"),
    ("metallb.pool", "vip.ingress"),
    ("ingress.hostnames", "cloudflare.hostname"),
];

/// Fills in the defaults that depend on other keys, so that the inventory holds every effective value.
pub(crate) fn resolve(tables: &mut BuiltIn, spans: &Spans) {
    resolve_database(tables, spans);
    resolve_edge(tables);
    resolve_firewall(tables, spans);
    if let (false, Some(region)) = (spans.contains_key("s3.region"), tables.s3.aws_region()) {
        tables.s3.region = region;
    }
}

/// Returns the network of Docker's containers, if `[docker]` is enabled.
pub(crate) fn container_network(declared: &BTreeMap<&str, Json>) -> Option<Cidr> {
    let docker = declared.get("docker").filter(|docker| docker["enabled"] == true)?;
    let (address, prefix) = docker["subnet"].as_str()?.split_once('/')?;
    Some(Cidr::new(address.parse().ok()?, prefix.parse().ok()?))
}

/// Adds the container network to the default of `postgres.allow`, because a container connects to
/// its own node from its container address.
pub(crate) fn admit_containers(tables: &mut BuiltIn, declared: &BTreeMap<&str, Json>, spans: &Spans) {
    if !spans.contains_key("postgres.allow") {
        tables.postgres.allow.extend(container_network(declared));
    }
}

/// Returns the components that are on without their table: the recorder for a database, and with backups, those of the
/// components that keep other data.
pub(crate) fn implied_components(tables: &BuiltIn, declared: &BTreeMap<&str, Json>) -> Vec<&'static str> {
    let is_on = |name: &str| match declared.get(name) {
        Some(Json::Array(tables)) => tables.iter().any(|table| table["enabled"] == true),
        table => table.is_some_and(|table| table["enabled"] == true),
    };
    let has_data = is_on("backup") && ["app", "compose", "grafana", "redis"].into_iter().any(is_on)
        || tables.k3s.enabled.on() && (is_on("backup") || tables.s3.enabled.on());
    let all = [("recorder", tables.postgres.enabled.on()), ("data_backup", has_data)];
    all.into_iter().filter_map(|(name, is_implied)| is_implied.then_some(name)).collect()
}

/// Isolates each of several applications, unless it has `isolated = false`.
pub(crate) fn isolate_applications(apps: Option<&mut Json>) {
    let apps = apps.and_then(Json::as_array_mut).into_iter().flatten();
    let enabled: Vec<_> = apps.filter(|app| app["enabled"] == true).collect();
    let has_several = enabled.iter().filter(|app| app["part_of"].is_null()).count() > 1;
    for app in enabled.into_iter().filter(|app| has_several && app.get("isolated") == Some(&Json::Null)) {
        app["isolated"] = true.into();
    }
}

fn resolve_database(tables: &mut BuiltIn, spans: &Spans) {
    let near = tables.near();
    let (postgres, etcd) = (&mut tables.postgres, &mut tables.etcd);
    let timing = postgres.preset.timing();
    postgres.ttl.get_or_insert(Seconds(timing.ttl));
    postgres.loop_wait.get_or_insert(Seconds(timing.loop_wait));
    postgres.retry_timeout.get_or_insert(Seconds(timing.retry_timeout));
    etcd.heartbeat_interval.get_or_insert(Milliseconds(timing.heartbeat_interval));
    etcd.election_timeout.get_or_insert(Milliseconds(timing.election_timeout));
    if !spans.contains_key("etcd.enabled") {
        etcd.enabled = Switch(postgres.enabled.on());
    }
    if postgres.allow.is_empty() {
        postgres.allow = near;
    }
    for user in postgres.user.iter_mut().filter(|user| user.login && user.set_password) {
        user.password = user.password.take().or_else(|| Some(default_password_name(user)));
    }
    let data = format!("/var/lib/postgresql/{}/{}", postgres.version, tables.cluster.name);
    postgres.data.get_or_insert_with(|| data.as_str().into());
    if let (None, Some(vip)) = (tables.vip.virtual_router_id, tables.vip.database) {
        tables.vip.virtual_router_id = Some(u32::from(vip.octets()[3]));
    }
}

fn resolve_edge(tables: &mut BuiltIn) {
    if let (true, Some(vip)) = (tables.metallb.pool.is_empty(), tables.vip.ingress) {
        tables.metallb.pool.push(AddressRange::single(vip));
    }
    if tables.cloudflare.enabled.on() && tables.ingress.hostnames.is_empty() {
        let names = [&tables.cloudflare.hostname].into_iter().chain(&tables.cloudflare.additional_hostnames);
        tables.ingress.hostnames = names.map(|name| (&**name).into()).collect();
    }
}

fn resolve_firewall(tables: &mut BuiltIn, spans: &Spans) {
    let is_shared = tables.lans().any(|lan| lan.subnet.prefix() < 32 && !lan.subnet.is_private());
    let firewall = &mut tables.firewall;
    if !spans.contains_key("firewall") {
        firewall.enabled = Switch(true);
    } else if !spans.contains_key("firewall.drop_other_ports") {
        firewall.drop_other_ports = true;
    }
    if is_shared && !spans.contains_key("firewall.lan") {
        firewall.lan = LanScope::Nodes;
    }
    if firewall.ssh_from.is_empty() {
        firewall.ssh_from.push(Cidr::new(Ipv4Addr::UNSPECIFIED, 0));
    }
}
