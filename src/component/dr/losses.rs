//! The effect of losing a node or the whole region, for `explain faults`.

use crate::inventory::product::dr::{is_delayed, other_regions};
use crate::inventory::{FailureDomain, Inventory};
use crate::report::domain_loss::{ComponentImpact, DomainLoss};
use crate::report::faults::LossOutcome;

pub(crate) fn single_loss(inventory: &Inventory) -> Option<LossOutcome> {
    let description = "replication between regions continues once this region has a leader".to_owned();
    other_regions(inventory).next().map(|_| LossOutcome { component: "dr", description })
}

pub(crate) fn region_loss(inventory: &Inventory) -> Option<DomainLoss> {
    let (_, successor) = other_regions(inventory).min_by_key(|(_, region)| is_delayed(region))?;
    let as_primary = format!(
        "as primary: no writes until `dr promote` of {}; unreplicated commits are lost",
        successor.cluster.name
    );
    let outcomes = [as_primary, "as standby: writes continue in the primary region".to_owned()];
    let outcomes = outcomes.into_iter().skip(usize::from(is_delayed(inventory)));
    let hosts = inventory.hosts().into_iter().map(|host| host.name).collect();
    Some(DomainLoss {
        domain: FailureDomain { kind: "region", name: inventory.cluster.name.to_string(), hosts },
        impacts: outcomes
            .map(|outcome| ComponentImpact { component: "postgres".to_owned(), outcome })
            .collect(),
    })
}
