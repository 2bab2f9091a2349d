//! Checks that keep `apply` and other commands from harming a region.

use futures_util::future::LocalBoxFuture;

use super::region::{Region, open_all, states};
use crate::base::printed_command::HACLUSTER;
use crate::component::dr::facts::{Role, is_standby_region};
use crate::component::dr::operations::decision::check_bootstrap;
use crate::component::plan_checks::PlanChecks;
use crate::inventory::Inventory;
use crate::inventory::product::dr::{is_initial_primary, other_regions, region_slot};
use crate::plan::ObservedState;
use crate::report::error::{Failure, Reason};
use crate::workspace::Workspace;

pub(crate) struct RegionChecks;

impl PlanChecks for RegionChecks {
    fn check_nodes<'a>(
        &self,
        workspace: &'a Workspace,
        observed: &'a ObservedState,
    ) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(check_plan(workspace, observed))
    }
}

/// Fails if applying the inventory would cut a standby region off or create a second database.
///
/// The other regions are contacted only until this region is set up, so that their loss does not block it.
async fn check_plan(workspace: &Workspace, observed: &ObservedState) -> Result<(), Failure> {
    let (inventory, config) = (&workspace.inventory, observed.view.services.patroni.config.as_ref());
    if workspace.is_destroying {
        return Ok(());
    }
    if !inventory.has_built_in("dr") && config.is_some_and(is_standby_region) {
        let message = format!(
            "{} is a standby region, but its inventory has no [dr]; nothing was changed",
            workspace.name()
        );
        return Err(Failure::new(Reason::Unsafe, message)
            .hint("use the current inventory, or promote the region before you remove [dr]"));
    }
    let has_slot = |slot: String| config.is_some_and(|config| config["slots"].get(slot).is_some());
    if other_regions(inventory).all(|(_, region)| has_slot(region_slot(region))) {
        return Ok(());
    }
    check_first_apply(workspace).await
}

async fn check_first_apply(workspace: &Workspace) -> Result<(), Failure> {
    let inventory = &workspace.inventory;
    let workspaces = workspace.other_regions()?;
    let (own, others) = open_all(workspace, &workspaces, None).await?;
    let has_data = |other: &&Region<'_>| !other.state.members.is_empty();
    let lacks_secrets = workspace.secrets.as_ref().is_none_or(|secrets| secrets.is_provisional());
    if let Some(other) = others.iter().find(has_data).filter(|_| lacks_secrets) {
        let message = format!(
            "{}, but region {} is already set up",
            workspace.describe_unconfirmed_secrets(),
            other.name()
        );
        return Err(Failure::new(Reason::Secrets, message).hint("list the existing region first in `dr.regions`, and put its secrets file next to the inventories"));
    }
    check_bootstrap(
        (own.name(), &own.state),
        is_initial_primary(inventory),
        &states(&others),
        &region_slot(inventory),
    )
    .map_err(|failure| others.iter().flat_map(Region::connection_errors).fold(failure, Failure::hint))
}

/// Fails if `command`, which needs or creates a writable database, must not run in this region.
pub(crate) async fn require_primary_region(workspace: &Workspace, command: &str) -> Result<(), Failure> {
    if !workspace.inventory.has_built_in("dr") {
        return Ok(());
    }
    let workspaces = workspace.other_regions()?;
    let (own, others) = open_all(workspace, &workspaces, None).await?;
    if is_standby_region(&own.state.config) || others.iter().any(|other| other.state.role == Role::Primary) {
        let message = format!("cannot run `{command}`: {} is not the primary region", own.name());
        return Err(Failure::new(Reason::Unsafe, message)
            .hint(format!("`{HACLUSTER} dr status` shows the primary region")));
    }
    Ok(())
}

/// Fails if the cluster has other regions, which cannot stream across a major upgrade.
pub(crate) fn check_major_upgrade(inventory: &Inventory) -> Result<(), Failure> {
    if inventory.has_built_in("dr") {
        return Err(Failure::new(Reason::Unsafe, "cannot upgrade a cluster that has other regions")
            .hint("destroy the standby regions, remove [dr], upgrade, and then add the regions again"));
    }
    Ok(())
}
