//! Owns the list of rules an inventory must keep.
//! Must not know how a file is read or a problem drawn.

mod acknowledged;
mod addresses;
mod components;
mod declared;
mod edge;
mod elsewhere;
mod failover;
mod firewall;
mod folders;
mod free;
mod grants;
mod hba;
mod idle;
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
mod timing;
mod vip;
mod votes;

use crate::problem::Problem;

use super::Inventory;
use free::Free;

/// A rule: pure, and silent when all is well.
type Rule = fn(&Inventory) -> Vec<Problem>;

/// One whose fix is an address that nobody has.
type AddressRule = fn(&Inventory, &Free<'_>) -> Vec<Problem>;

const ADDRESS_RULES: &[AddressRule] = &[
    addresses::duplicates,
    addresses::in_subnet,
    vip::database_is_set,
    vip::on_a_host,
    vip::two_are_one,
    vip::in_subnet,
    vip::in_dhcp_range,
    vip::ends_in_an_id,
];

const RULES: &[Rule] = &[
    names::duplicates,
    names::reserved,
    addresses::usable,
    addresses::lan,
    addresses::in_dhcp_range,
    vip::router_id,
    sites::names,
    sites::overlap,
    sites::leaders_elsewhere,
    pools::holds_a_host,
    pools::in_dhcp_range,
    pools::in_subnet,
    pools::holds_the_vip,
    pools::cluster_networks,
    votes::some_node,
    votes::single_host,
    votes::even_or_nas,
    votes::many,
    votes::k3s_servers,
    votes::someone_may_lead,
    references::hosts,
    references::roles,
    references::components,
    references::roles_of_a_host,
    components::tags,
    components::needs,
    components::refusals,
    idle::keys,
    edge::load_balancers,
    edge::on_every_node,
    edge::replicas,
    edge::certificate_of_nothing,
    ports::clashes,
    ports::of_kubernetes,
    ports::members_wrap,
    ports::below_1024,
    firewall::trusts_everybody,
    firewall::shuts_jump_hosts_out,
    firewall::opens_twice,
    firewall::opens_nowhere,
    timing::patroni_minima,
    timing::patroni_sum,
    timing::etcd,
    timing::ssh,
    jump::through_itself,
    jump::twice,
    limits::some,
    postgres::schema,
    postgres::synchronous_nas,
    synchronous::options_without_mode,
    synchronous::standby_count,
    synchronous::unused_nosync,
    synchronous::local_commits,
    postgres::lag,
    parameters::owned,
    parameters::known,
    parameters::values,
    parameters::zones,
    parameters::taken_by_patroni,
    server_parameters::names_and_values,
    parameter_words::lists,
    parameter_words::date_style,
    relations::reserved_connections,
    relations::wal_size,
    declared::duplicates,
    declared::reserved,
    declared::references,
    declared::membership,
    declared::passwords,
    elsewhere::servers,
    grants::grants,
    slots::names,
    slots::databases,
    slots::written,
    hba::methods,
    hba::addresses,
    hba::references,
    hba::plain,
    failover::parameters,
    folders::apart,
    folders::homes,
    folders::user_homes,
    acknowledged::known_codes,
];

/// Every problem of every rule.
pub(super) fn all(inventory: &Inventory) -> Vec<Problem> {
    let free = Free::new(inventory);
    let addresses = ADDRESS_RULES.iter().flat_map(|rule| rule(inventory, &free));
    addresses.chain(RULES.iter().flat_map(|rule| rule(inventory))).collect()
}
