//! Validation rules for a parsed inventory.
//!
//! The reader checks each value against its type. The rules here check the values against each
//! other, and against the requirements of PostgreSQL, Patroni, etcd and Kubernetes. Each submodule
//! holds the rules for one subject, and [`all`] runs them.
//!
//! A [`Rule`] depends only on the inventory and never contacts a node. An [`AddressRule`] also
//! receives [`FreeAddresses`], so that its hint can suggest an unused address. A new rule must be
//! added to `RULES` or `ADDRESS_RULES`.
//!
//! Rules also run after the reader has rejected a value, so they must tolerate missing and default
//! values. One mistake should produce one problem: a rule skips a case that the reader or another
//! rule reports. Every problem has a stable code and a hint. The cases in `tests/cases/inventory`
//! check the messages, and `tests/inventory/hints.rs` applies the hints to check that they work.

mod acknowledged;
mod addresses;
mod components;
mod declared;
mod directories;
mod edge;
mod failover;
mod firewall;
mod free;
mod grants;
mod hba;
mod jump;
mod limits;
mod names;
mod parameter_words;
mod parameters;
mod pools;
mod ports;
mod postgres;
mod references;
mod relations;
mod server_parameters;
mod sites;
mod slots;
mod synchronous;
mod target_server;
mod timing;
mod unused_keys;
mod vip;
mod votes;

use crate::problem::Problem;

use super::Inventory;
use free::FreeAddresses;

/// A pure check that returns no problems if the inventory satisfies it.
type Rule = fn(&Inventory) -> Vec<Problem>;

/// A rule whose hint suggests an unused address.
type AddressRule = fn(&Inventory, &FreeAddresses<'_>) -> Vec<Problem>;

const ADDRESS_RULES: &[AddressRule] = &[
    addresses::duplicates,
    addresses::outside_subnet,
    vip::missing_database_vip,
    vip::used_by_node,
    vip::duplicates,
    vip::outside_subnet,
    vip::in_dhcp_range,
    vip::kubernetes_router_id,
];

const RULES: &[Rule] = &[
    names::duplicates,
    names::reserved,
    addresses::unusable,
    addresses::wrong_subnet,
    addresses::in_dhcp_range,
    vip::router_id,
    sites::duplicate_names,
    sites::overlapping_subnets,
    sites::candidates_outside_vip_lan,
    pools::contains_used_address,
    pools::in_dhcp_range,
    pools::outside_subnet,
    pools::missing_ingress_vip,
    pools::overlapping_k3s_networks,
    votes::no_nodes,
    votes::single_node,
    votes::etcd_layout,
    votes::too_many_members,
    votes::even_k3s_servers,
    votes::no_failover_candidate,
    references::unknown_nodes,
    references::unknown_roles,
    references::missing_components,
    references::missing_roles,
    components::unknown_tags,
    components::missing_dependencies,
    components::declared_validations,
    unused_keys::warnings,
    edge::servicelb_conflict,
    edge::missing_kubernetes_roles,
    edge::single_ingress_replica,
    edge::certificate_without_hostnames,
    ports::conflicts,
    ports::in_node_port_range,
    ports::etcd_port_overflow,
    ports::below_1024,
    firewall::trusts_all_addresses,
    firewall::blocked_jump_host,
    firewall::redundant_rules,
    firewall::empty_host_lists,
    timing::patroni_minima,
    timing::patroni_ttl,
    timing::etcd,
    timing::ssh,
    jump::through_itself,
    jump::repeated_hops,
    limits::zero_limits,
    postgres::schema_version,
    postgres::synchronous_nas,
    synchronous::options_without_mode,
    synchronous::standby_count,
    synchronous::unused_nosync,
    synchronous::local_commits,
    postgres::low_lag_limit,
    parameters::managed,
    parameters::unknown_names,
    parameters::bad_values,
    parameters::unknown_time_zones,
    parameters::below_patroni_minimum,
    server_parameters::names_and_values,
    parameter_words::unknown_keywords,
    parameter_words::conflicting_date_styles,
    relations::reserved_connections,
    relations::wal_size,
    declared::duplicates,
    declared::reserved,
    declared::unknown_references,
    declared::membership_cycles,
    declared::passwords,
    target_server::disabled_servers,
    grants::errors,
    slots::names,
    slots::unknown_databases,
    slots::wal_level,
    hba::methods,
    hba::addresses,
    hba::unknown_references,
    hba::without_tls,
    failover::forbidden_parameters,
    directories::overlapping,
    directories::package_homes,
    directories::user_homes,
    acknowledged::known_codes,
];

/// Runs every rule and returns all errors and warnings.
pub(super) fn all(inventory: &Inventory) -> Vec<Problem> {
    let free = FreeAddresses::new(inventory);
    let addresses = ADDRESS_RULES.iter().flat_map(|rule| rule(inventory, &free));
    addresses.chain(RULES.iter().flat_map(|rule| rule(inventory))).collect()
}
