//! Lists the components that contribute to `status` and to `explain faults`.

use crate::component::{
    alertmanager, app, branch, consul, docker, dr, edge, encryption, etcd, ingress, k3s, keepalived, nomad,
    overlay, patroni, pgbackrest, pgbouncer, postgres, redis, sentinel,
};
use crate::facts::Needs;
use crate::inventory::{Host, Inventory};
use crate::report::declared_groups;
use crate::report::faults::{FaultsReport, LossOutcome, QuorumLosses, ServicePlacement};
use crate::report::section::{StatusContext, StatusSection};

/// The functions that build the sections of `status`, in column order.
pub(crate) const SECTIONS: [fn(&StatusContext<'_>) -> StatusSection; 18] = [
    etcd::status::section,
    patroni::status::section,
    postgres::status::section,
    dr::status::section,
    k3s::status::section,
    keepalived::status::section,
    keepalived::provider::section,
    overlay::status::section,
    ingress::status::section,
    edge::status::section,
    app::status::section,
    redis::status::section,
    sentinel::status::section,
    declared_groups::section,
    nomad::status::section,
    pgbackrest::status::section,
    branch::status::section,
    alertmanager::status::section,
];

/// Adds the probes that `status` needs on a host beyond those that the steps request.
pub(crate) fn add_status_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    alertmanager::status::add_needs(inventory, host, needs);
    k3s::status::add_needs(inventory, host, needs);
    ingress::status::add_needs(inventory, host, needs);
    keepalived::provider::add_needs(inventory, host, needs);
    keepalived::status::add_needs(host, needs);
    pgbouncer::status::add_needs(inventory, host, needs);
    pgbackrest::status::access::add_needs(inventory, host, needs);
    edge::status::add_needs(inventory, host, needs);
    app::status::add_needs(inventory, host, needs);
    nomad::status::add_needs(host, needs);
    overlay::status::add_needs(inventory, host, needs);
    patroni::member_log::add_needs(host, needs);
    patroni::commit_check::add_needs(host, needs);
    pgbackrest::status::add_needs(inventory, host, needs);
    branch::status::add_needs(host, needs);
    postgres::status::add_needs(inventory, host, needs);
    dr::status::add_needs(inventory, host, needs);
    redis::status::add_needs(inventory, host, needs);
    sentinel::status::add_needs(inventory, host, needs);
}

/// The failure analyses of the components that depend on a quorum.
pub(crate) const LOSSES: [fn(&Inventory) -> Option<QuorumLosses>; 4] =
    [patroni::losses::losses, k3s::losses::losses, sentinel::losses::losses, nomad::losses::losses];

/// Returns the failure analysis of the quorums, of `services` and of the failure domains.
pub(crate) fn fault_tolerance(inventory: &Inventory, services: Vec<ServicePlacement>) -> FaultsReport {
    let components = LOSSES.iter().filter_map(|losses| losses(inventory)).collect();
    let report = FaultsReport {
        cluster: inventory.cluster.name.to_string(),
        components,
        services,
        domains: Vec::new(),
    };
    let mut domains =
        report.domain_losses(inventory.failure_domains(), |lost| outcomes_without(inventory, lost));
    domains.extend(dr::losses::region_loss(inventory));
    FaultsReport { domains, ..report }
}

/// Returns the effect of losing one host on the services whose hosts are not interchangeable.
pub(crate) fn single_loss_outcomes(inventory: &Inventory) -> Vec<LossOutcome> {
    pgbackrest::losses::single_loss(inventory)
        .into_iter()
        .chain(redis::losses::single_loss(inventory))
        .chain(consul::losses::single_loss(inventory))
        .chain(docker::losses::single_loss(inventory))
        .chain(dr::losses::single_loss(inventory))
        .chain(encryption::losses::single_loss(inventory))
        .collect()
}

/// Returns the effect of losing exactly the `lost` hosts. Only components whose hosts are not
/// interchangeable are included.
pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    [
        patroni::losses::outcomes_without,
        k3s::losses::outcomes_without,
        pgbackrest::losses::outcomes_without,
        redis::losses::outcomes_without,
        sentinel::losses::outcomes_without,
        consul::losses::outcomes_without,
        nomad::losses::outcomes_without,
        docker::losses::outcomes_without,
        encryption::losses::outcomes_without,
    ]
    .iter()
    .flat_map(|outcomes| outcomes(inventory, lost))
    .collect()
}
