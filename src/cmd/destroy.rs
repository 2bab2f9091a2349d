//! The `destroy` command, which removes everything that hacluster installed by applying an empty
//! configuration.

use clap::Args;

use super::apply::{self, Consent};
use super::consent;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::runtime::block_on;
use crate::connection::checkout::{self, UnlistedPolicy};
use crate::connection::connect;
use crate::pipeline::snapshot::{SnapshotOptions, managed_host_names};
use crate::plan::{PlanPermissions, Selection};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Uninstall the cluster from all nodes, keeping data and backups.
///
/// Stops the services and removes the configuration and packages that hacluster installed. Anything that
/// existed before hacluster is kept. A later `apply` sets the cluster up again with its data.
#[derive(Debug, Args)]
pub(crate) struct DestroyArgs {
    /// Also delete the data. This cannot be undone.
    #[arg(long)]
    pub(crate) data: bool,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &DestroyArgs) -> Result<Exit, Failure> {
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    block_on(check_members(ui, &workspace))??;
    workspace.prepare_destroy()?;
    let allowed = PlanPermissions { destroy: args.data, adopt: Vec::new() };
    let options = SnapshotOptions { diff: false, allowed, selection: Selection::default() };
    let name = workspace.name().to_owned();
    let confirm: Consent<'_> = &|lost| {
        let data_kept_notice =
            "\nAll cluster services will be stopped and removed. Data and backups are kept.\n";
        ui.print(if lost.is_empty() { data_kept_notice } else { lost })?;
        consent::confirm_cluster_name(ui, &name, args.confirm.as_deref())
    };
    block_on(apply::plan_and_apply(
        ui,
        &mut workspace,
        &ApplyArgs::for_command("destroy"),
        options,
        None,
        confirm,
    ))?
}

/// Fails if a running member would be left behind. The members are probed through the workspace's resources,
/// so this must run before they are discarded.
async fn check_members(ui: &Ui, workspace: &Workspace) -> Result<(), Failure> {
    let reached = connect::connect_hosts(workspace, &managed_host_names(workspace), &()).await?;
    checkout::check(ui, workspace, &reached.ok, UnlistedPolicy::RefuseMissingNode).await.map(drop)
}
