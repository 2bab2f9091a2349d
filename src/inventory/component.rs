//! The components that an inventory enables.

use super::role::{METRICS_GATEWAY, PKI};
use super::tables::Tables;
use crate::inventory::product::tables::BUILT_IN_COMPONENTS;

/// A component and whether the inventory enables it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Component {
    pub name: &'static str,
    pub enabled: bool,
    /// The inventory table that configures the component.
    pub table: &'static str,
}

/// Returns all components in dependency order.
pub fn components(tables: &Tables) -> Vec<Component> {
    let built_in = BUILT_IN_COMPONENTS.iter().map(|(name, table, _)| (*name, *table));
    let declared = tables.catalog.components().map(|component| (component.name, component.name));
    let all = built_in.chain(declared);
    all.map(|(name, table)| Component { name, enabled: is_enabled(tables, name), table }).collect()
}

/// Returns the component that `role` belongs to. Most roles are named after their component.
pub(super) fn component_of(role: &str) -> &str {
    if matches!(role, "k3s_node" | "k3s_agent") { "k3s" } else { role }
}

/// Returns true if the inventory enables the component that `role` belongs to.
pub(crate) fn is_enabled(tables: &Tables, role: &str) -> bool {
    let role = component_of(tables.catalog.role_owner(role));
    BUILT_IN_COMPONENTS.iter().any(|(name, _, enabled)| *name == role && enabled(tables))
        || tables.enabled_components().any(|component| component.name == role)
        || (role == PKI && tables.is_needed(PKI))
        || (role == METRICS_GATEWAY && tables.is_monitored())
}
