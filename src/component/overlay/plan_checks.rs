//! The check of an overlay network in a plan.

use std::future::ready;

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;

use crate::component::plan_checks::{Findings, PlanChecks, ProposedChanges};
use crate::inventory::product::overlay::{JOINED_MARKER, Overlay};
use crate::plan::{Assessment, ObservedState};
use crate::project::cluster::Cluster;

pub(crate) struct OverlayChecks;

impl PlanChecks for OverlayChecks {
    fn review<'a>(&self, proposed: ProposedChanges<'a>) -> LocalBoxFuture<'a, Findings> {
        let refusal =
            incomplete_overlay(proposed.workspace, proposed.observed, proposed.changes.iter().copied());
        ready(Findings { refusals: refusal.into_iter().collect(), ..Findings::default() }).boxed_local()
    }
}

/// Returns a refusal if the selected changes would create an overlay network without some of its nodes.
fn incomplete_overlay<'a>(
    cluster: &Cluster,
    observed: &ObservedState,
    mut chosen: impl Iterator<Item = &'a Assessment>,
) -> Option<String> {
    let overlay = Overlay::of(&cluster.inventory)?;
    let nodes = || cluster.hosts.iter().filter(|host| host.has(overlay.name)).map(|host| host.name.as_str());
    let missing: Vec<&str> = nodes().filter(|name| observed.unreachable.contains_key(*name)).collect();
    let is_new = nodes()
        .filter_map(|name| observed.facts.get(name))
        .all(|facts| facts.paths.get(JOINED_MARKER).is_some_and(|marker| marker.present().is_none()));
    let changes_nodes = chosen.any(|change| nodes().any(|name| change.host == name));
    (is_new && changes_nodes && !missing.is_empty()).then(|| {
        format!("a new overlay network requires all nodes, but SSH fails for {}", missing.join(", "))
    })
}
