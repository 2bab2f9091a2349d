//! The list of components, and the conditions under which an inventory enables them.

use super::model::BuiltIn;
use super::role::PKI;
use super::tables::Tables;

/// A component and whether the inventory enables it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Component {
    pub name: &'static str,
    pub enabled: bool,
    /// The inventory table that configures the component.
    pub table: &'static str,
}

/// A component's name, its table, and the condition that enables it.
type BuiltInComponent = (&'static str, &'static str, fn(&BuiltIn) -> bool);

const BUILT_IN_COMPONENTS: &[BuiltInComponent] = &[
    ("base", "cluster", |_| true),
    ("sshd", "ssh", |t| t.ssh.hardened),
    ("firewall", "firewall", |t| t.firewall.enabled.on()),
    ("pki", "postgres", |t| t.etcd.enabled.on() || t.postgres.enabled.on() || t.ingress.enabled.on()),
    ("etcd", "etcd", |t| t.etcd.enabled.on()),
    ("postgres", "postgres", |t| t.postgres.enabled.on()),
    ("patroni", "postgres", |t| t.postgres.enabled.on()),
    ("databases", "postgres", |t| t.postgres.enabled.on() && t.postgres.declares_objects()),
    ("keepalived", "vip", |t| !t.virtual_routers().is_empty()),
    ("k3s", "k3s", |t| t.k3s.enabled.on()),
    ("metallb", "metallb", |t| t.metallb.enabled.on()),
    ("ingress", "ingress", |t| t.ingress.enabled.on()),
    ("cloudflare", "cloudflare", |t| t.cloudflare.enabled.on()),
];

/// Returns all components in dependency order.
pub fn components(tables: &Tables) -> Vec<Component> {
    let built_in = BUILT_IN_COMPONENTS.iter().map(|(name, table, _)| Component {
        name,
        enabled: wants(tables, name),
        table,
    });
    let declared = tables.catalog.components().map(|component| Component {
        name: component.name,
        enabled: wants(tables, component.name),
        table: component.name,
    });
    built_in.chain(declared).collect()
}

/// Returns the component that `role` belongs to. Most roles are named after their component.
pub(super) fn component_of(role: &str) -> &str {
    if matches!(role, "k3s_node" | "k3s_agent") { "k3s" } else { role }
}

/// Returns true if the inventory enables the component that `role` belongs to.
pub(super) fn wants(tables: &Tables, role: &str) -> bool {
    let role = component_of(role);
    BUILT_IN_COMPONENTS.iter().any(|(name, _, enabled)| *name == role && enabled(tables))
        || tables.wanted().any(|component| component.name == role)
        || (role == PKI && tables.is_needed(PKI))
}
