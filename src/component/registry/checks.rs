//! The list of inventory rules. `inventory::check` describes the conventions that they follow.

use crate::base::problem::Problem;
use crate::component::alertmanager::checks as alertmanager;
use crate::component::app::checks as app;
use crate::component::app::environment as app_environment;
use crate::component::consul::checks as consul;
use crate::component::docker::checks as docker;
use crate::component::dr::checks as dr;
use crate::component::edge::checks as edge;
use crate::component::etcd::checks as etcd;
use crate::component::geodns::checks as geodns;
use crate::component::haproxy::checks as haproxy;
use crate::component::ingress::checks as ingress;
use crate::component::k3s::checks as k3s;
use crate::component::kamal::checks as kamal;
use crate::component::metallb::checks as metallb;
use crate::component::overlay::checks as overlay;
use crate::component::patroni::checks as patroni;
use crate::component::pgbackrest::object_lock;
use crate::component::pgbouncer::checks as pgbouncer;
use crate::component::postgres::checks as postgres;
use crate::component::proxmox::checks as proxmox;
use crate::component::service_parameters;
use crate::inventory::Inventory;
use crate::inventory::check::free::FreeAddresses;
use crate::inventory::check::{
    acknowledged, addresses, certificates, cluster, commands, components, connections, destinations,
    directories, exposure, external_secrets, failure_domains, firewall, jump, limits, logins, names,
    networks, ports, references, sites, ssh_host, timing, tls, unresolved_secrets, unused_keys, vip,
};
use crate::inventory::memory::invalid_reservations;

/// An inventory rule: a pure function that returns the problems that it finds in the inventory.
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
    vip::unadmitted_source,
    sites::duplicate_names,
    sites::overlapping_subnets,
    sites::candidates_outside_vip_lan,
    overlay::ssh_through_overlay,
    overlay::incompatible_settings,
    overlay::management_settings,
    overlay::tailscale_subnet,
    overlay::wireguard_endpoints,
    overlay::wireguard_clients,
    proxmox::missing_hypervisors,
    proxmox::containers,
    failure_domains::lost_quorums,
    failure_domains::only_backup,
    object_lock::lock_period,
    failure_domains::missing_sites,
    external_secrets::names,
    external_secrets::sources,
    metallb::contains_used_address,
    metallb::in_dhcp_range,
    metallb::outside_subnet,
    metallb::missing_ingress_vip,
    k3s::overlapping_k3s_networks,
    cluster::no_nodes,
    etcd::single_node,
    etcd::manual_failover,
    etcd::etcd_layout,
    etcd::too_many_members,
    k3s::even_k3s_servers,
    k3s::agents_without_server,
    k3s::unworkable_values,
    k3s::duplicate_registries,
    k3s::unknown_disabled_components,
    patroni::candidates::no_failover_candidate,
    references::unknown_nodes,
    references::unknown_roles,
    references::missing_components,
    references::missing_roles,
    components::unknown_tags,
    components::unmatched_role_selectors,
    components::missing_dependencies,
    components::setting_constraints,
    components::declared_validations,
    |inventory| invalid_reservations(inventory),
    unused_keys::warnings,
    unresolved_secrets::problems,
    metallb::servicelb_conflict,
    k3s::missing_kubernetes_roles,
    ingress::single_ingress_replica,
    ingress::certificate_without_hostnames,
    ingress::http_settings,
    ports::conflicts,
    ports::in_node_port_range,
    ports::etcd_port_overflow,
    ports::below_1024,
    firewall::trusts_all_addresses,
    firewall::blocked_jump_host,
    firewall::redundant_rules,
    firewall::empty_host_lists,
    firewall::ineffective_restrictions,
    exposure::public_nodes,
    exposure::bypassed_logins,
    connections::blocked,
    destinations::unreachable,
    logins::refused,
    crate::inventory::check::operator_keys::problems,
    networks::hidden_addresses,
    networks::claimed_addresses,
    metallb::overlapping_pools,
    ports::captured_by_k3s,
    directories::overlapping,
    certificates::private_names,
    certificates::behind_tunnel,
    geodns::private_addresses,
    geodns::tls_version,
    kamal::hardened_sshd,
    kamal::https_port,
    kamal::database_owner,
    alertmanager::default_names,
    pgbouncer::console_names,
    tls::competing_parameters,
    docker::overlapping_subnet,
    docker::misspelled_daemon_keys,
    dr::region_list,
    dr::own_settings,
    dr::mismatches,
    app::missing_runtime,
    app::keys_of_other_runtime,
    app::placement,
    app::nomad_replicas,
    app::docker_replicas,
    app::own_images,
    app::builds,
    app::separate_volumes,
    app::live_backups,
    app_environment::references,
    app_environment::port_variable,
    app_environment::database,
    crate::component::app::rotation::problems,
    commands::unsplit,
    app_environment::redis_login,
    crate::component::redis::checks::persistence,
    consul::datacenters,
    app::cron_schedules,
    edge::routes,
    edge::vip,
    patroni::timing::patroni_minima,
    patroni::timing::patroni_ttl,
    patroni::timing::vip_check_interval,
    etcd::timing,
    timing::ssh,
    jump::through_itself,
    jump::repeated_hops,
    ssh_host::ambiguous,
    ssh_host::blocked_ipv6,
    limits::zero_limits,
    cluster::schema_version,
    crate::component::pgbackrest::choice::missing_table,
    patroni::synchronous::options_without_mode,
    patroni::synchronous::standby_count,
    patroni::synchronous::unused_nosync,
    patroni::synchronous::local_commits,
    patroni::fast_failover::layout,
    patroni::fast_failover::timeout,
    patroni::candidates::low_lag_limit,
    postgres::parameters::managed,
    postgres::parameters::unknown_names,
    postgres::parameters::bad_values,
    postgres::parameters::unknown_time_zones,
    postgres::parameters::below_patroni_minimum,
    postgres::server_parameters::names_and_values,
    postgres::parameter_words::unknown_keywords,
    postgres::parameter_words::conflicting_date_styles,
    postgres::relations::reserved_connections,
    postgres::relations::wal_size,
    postgres::tuning::memory_budget,
    postgres::tuning::percentages,
    postgres::tuning::node_parameters,
    postgres::extensions::names_and_databases,
    postgres::extensions::packages,
    postgres::objects::duplicates,
    postgres::objects::reserved,
    postgres::objects::unknown_references,
    postgres::objects::membership_cycles,
    postgres::objects::passwords,
    postgres::target_server::disabled_servers,
    postgres::grants::errors,
    postgres::creation::errors,
    postgres::schemas::errors,
    postgres::session_defaults::errors,
    postgres::certificate::missing_keys,
    postgres::slots::keys_of_type,
    postgres::slots::names,
    postgres::slots::unknown_databases,
    postgres::slots::wal_level,
    postgres::hba::methods,
    postgres::hba::ambiguous_names,
    postgres::hba::addresses,
    postgres::hba::unknown_references,
    postgres::hba::without_tls,
    haproxy::unenforced_rules,
    service_parameters::names_and_values,
    pgbouncer::unknown_references,
    pgbouncer::untrackable_parameters,
    pgbouncer::capacity,
    postgres::failover::forbidden_parameters,
    postgres::directories::overlapping,
    postgres::directories::package_homes,
    postgres::directories::outside_snapshots,
    postgres::directories::user_homes,
    acknowledged::known_codes,
];

/// Runs every rule and returns all errors and warnings.
pub(crate) fn all(inventory: &Inventory) -> Vec<Problem> {
    let free = FreeAddresses::new(inventory);
    let addresses = ADDRESS_RULES.iter().flat_map(|rule| rule(inventory, &free));
    addresses.chain(RULES.iter().flat_map(|rule| rule(inventory))).collect()
}
