//! The built-in roles, and the rules that assign them to nodes by default.

use std::net::Ipv4Addr;

use super::value::text::Name;
use super::virtual_router::VirtualRouter;
use crate::inventory::product::tables::BuiltIn;

/// The role that installs TLS certificates. It is enabled automatically if another enabled component needs
/// it.
pub(super) const PKI: &str = "pki";

/// The role that serves a node's metrics. Every node has it if monitoring is enabled.
pub(crate) const METRICS_GATEWAY: &str = "metrics_gateway";

/// The attributes of a node that determine its default roles.
pub(super) struct NodeAttributes<'a> {
    pub(super) name: &'a Name,
    pub(super) tags: &'a [Name],
    pub(super) address: Ipv4Addr,
    /// The node's position in the inventory file, counted from 0.
    pub(super) index: usize,
    pub(super) is_nas: bool,
}

/// A role, and a predicate for the nodes that have it by default.
pub(super) type Rule = (&'static str, fn(&BuiltIn, &NodeAttributes<'_>) -> bool);

/// The built-in roles, in dependency order.
pub(super) const RULES: &[Rule] = &[
    ("base", |_, _| true),
    ("truenas", |_, _| false),
    ("firewall", |t, _| t.firewall.enabled.on()),
    ("pki", |t, _| t.etcd.enabled.on() || t.postgres.enabled.on() || t.ingress.enabled.on()),
    (METRICS_GATEWAY, |_, _| false),
    ("etcd", |t, _| t.etcd.enabled.on()),
    ("postgres", |t, _| t.postgres.enabled.on()),
    ("patroni", |t, _| t.postgres.enabled.on()),
    ("keepalived", |t, node| {
        let can_serve = |router: &VirtualRouter| router.on != "k3s" || !node.is_nas;
        let is_on_same_lan = |router: &VirtualRouter| t.share_a_lan(router.address, node.address);
        t.virtual_routers().iter().any(|router| can_serve(router) && is_on_same_lan(router))
    }),
    ("k3s_node", |t, _| t.k3s.enabled.on()),
    ("k3s", |t, node| t.k3s.enabled.on() && !node.is_nas),
    ("k3s_agent", |_, _| false),
    ("metallb", |t, node| t.metallb.enabled.on() && !node.is_nas),
    ("ingress", |t, node| t.ingress.enabled.on() && !node.is_nas),
    ("cloudflare", |t, node| t.cloudflare.enabled.on() && !node.is_nas),
];

/// The roles that every Kubernetes node has and no other node has, because their pods can be scheduled on
/// any Kubernetes node.
pub(crate) const IN_KUBERNETES: [&str; 4] = ["k3s_node", "metallb", "ingress", "cloudflare"];

/// The roles that no custom playbook has ever been able to declare. Do not extend this list: a user may already
/// have a table with the name of a new role.
pub(super) const RESERVED: [&str; 14] = [
    "base",
    "truenas",
    "firewall",
    "pki",
    "etcd",
    "postgres",
    "patroni",
    "keepalived",
    "k3s_node",
    "k3s",
    "k3s_agent",
    "metallb",
    "ingress",
    "cloudflare",
];

/// Returns the names of the built-in roles.
pub(super) fn names() -> impl Iterator<Item = &'static str> + Clone {
    RULES.iter().map(|(role, _)| *role)
}
