//! Owns which components tell in `status` how they are, and in `explain faults` what they
//! survive. Must not know what they tell.

use super::{etcd, ingress, k3s, keepalived, patroni, pgbackrest, postgres, sentinel};
use crate::facts::Needs;
use crate::inventory::{Host, Inventory};
use crate::report::faults::{Losses, Outcome};
use crate::report::section::{Cluster, Section};

/// In the order of the columns.
pub(crate) const SECTIONS: [fn(&Cluster<'_>) -> Section; 7] = [
    etcd::status::section,
    patroni::status::section,
    postgres::status::section,
    k3s::status::section,
    keepalived::status::section,
    ingress::status::section,
    pgbackrest::status::section,
];

/// Adds what they tell from, beside what steps ask a host.
pub(crate) fn ask(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    k3s::status::ask(inventory, needs);
    ingress::status::ask(inventory, host, needs);
    patroni::promotion_hook::add_needs(host, needs);
    pgbackrest::status::ask(inventory, host, needs);
    postgres::status::ask(inventory, host, needs);
}

/// Those that decide by votes.
pub(crate) const LOSSES: [fn(&Inventory) -> Option<Losses>; 3] =
    [patroni::losses::losses, k3s::losses::losses, sentinel::losses::losses];

/// Services whose hosts are not interchangeable, and the effect of losing one host.
pub(crate) fn single_loss_outcomes(inventory: &Inventory) -> Vec<Outcome> {
    pgbackrest::losses::single_loss(inventory).into_iter().collect()
}

/// Components whose state without the `lost` hosts depends on which hosts those are.
pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<Outcome> {
    [patroni::losses::without, pgbackrest::losses::without]
        .iter()
        .flat_map(|of| of(inventory, lost))
        .collect()
}
