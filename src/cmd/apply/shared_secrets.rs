//! Holds a rotation of secrets back until every region that shares them has been applied.

use crate::base::shell::quote;
use crate::cmd::runtime::block_on;
use crate::connection::connect;
use crate::inventory::product::dr::other_regions;
use crate::pipeline::snapshot::{SnapshotOptions, managed_host_names, take_snapshot};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::Failure;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Returns whether a rotation must wait for another region, and prints the next command if so.
pub(super) fn waits_for_other_region(ui: &Ui, globals: &Globals, workspace: &Workspace) -> bool {
    if workspace.secrets.as_ref().is_none_or(|secrets| secrets.after_rollout().is_none()) {
        return false;
    }
    let mut files = other_regions(&workspace.inventory).map(|(file, _)| workspace.file.with_file_name(file));
    // A region that cannot be planned counts as not applied. Its own `apply` reports the cause.
    let pending = files
        .find(|file| !is_applied(ui, &Globals { file: file.clone(), ..globals.clone() }).unwrap_or(false));
    if let Some(file) = &pending {
        ui.note(&format!(
            "The rotation of secrets continues with `hacluster --file {} apply`.",
            quote(&file.to_string_lossy())
        ));
    }
    pending.is_some()
}

fn is_applied(ui: &Ui, globals: &Globals) -> Result<bool, Failure> {
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    workspace.can_write_files = false;
    block_on(async {
        let reached = connect::connect_probers(&workspace, &managed_host_names(&workspace), &()).await?;
        let snapshot = take_snapshot(&mut workspace, ui, &reached, &SnapshotOptions::default(), &()).await?;
        Ok(snapshot.observed.unreachable.is_empty() && snapshot.selected_changes().next().is_none())
    })?
}
