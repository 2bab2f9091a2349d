//! Finds the version pins that the ledgers do not record yet.
//!
//! Pinning the installed version changes nothing on a node. The pin must still reach the node's ledger,
//! because `patch` reads it there when it runs from a checkout without the pin.

use std::collections::BTreeSet;

use super::snapshot::PlanSnapshot;
use crate::connection::checkout;
use crate::playbook::resource::{Kind, Package};
use crate::project::cluster::Cluster;

/// Returns the packages whose pin differs between the inventory and a ledger. The result is empty for an
/// outdated checkout, which must not overwrite newer pins without a confirmation.
pub(crate) fn unrecorded_pins<'a>(cluster: &Cluster, snapshot: &'a PlanSnapshot) -> BTreeSet<&'a str> {
    let mut packages = BTreeSet::new();
    for (host, ledger) in snapshot.observed.ledgers() {
        for assessment in snapshot.plan.assessments.iter().filter(|a| a.host == host && a.change.is_none()) {
            let Kind::Package(package) = &assessment.kind else { continue };
            let recorded =
                ledger.resources.get(&*assessment.id).and_then(|fields| fields.get(Package::VERSION));
            if recorded != assessment.desired_fields().get(Package::VERSION) {
                packages.insert(package.name.as_str());
            }
        }
    }
    if !packages.is_empty() && !checkout::missing_commits(&cluster.file, &snapshot.observed).is_empty() {
        packages.clear();
    }
    packages
}
