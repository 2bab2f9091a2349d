//! The `lock status` command, which shows the holder of each host's lock and any steps that an
//! interrupted run left running. It changes nothing on the hosts.

use clap::Subcommand;

use crate::cmd::runtime::block_on;
use crate::connection::connect;
use crate::facts::Needs;
use crate::pipeline::snapshot::reachability_exit;
use crate::plan::UnreachableKind;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure};
use crate::report::lock as lock_report;
use crate::report::ui::Ui;
use crate::workspace::tolerant_load;

/// Inspect the locks that runs hold on the nodes.
///
/// A lock never needs to be released manually. It is released when its run ends, or 30 s after the
/// machine that started the run becomes unreachable.
#[derive(Debug, Subcommand)]
pub(crate) enum LockCommand {
    /// Show each node's lock holder and steps left by interrupted runs.
    Status,
}

pub(super) fn run(ui: &Ui, globals: &Globals, command: &LockCommand) -> Result<Exit, Failure> {
    let LockCommand::Status = command;
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    let names = workspace.host_names();
    // No extra facts are needed, because every probe returns the state of the host's lock.
    let observed = block_on(connect::observe_hosts(ui, &workspace, &Needs::default().on(&names)))??;
    for name in &names {
        let identity = observed.facts.get(*name).map(|facts| &facts.identity);
        let unreachable_kind =
            observed.unreachable.get(*name).map_or(UnreachableKind::Silent, |error| error.kind);
        ui.json(&lock_report::json(name, identity, unreachable_kind))?;
        let is_busy = identity.is_none_or(|found| found.holder.is_some() || found.running.is_some());
        if is_busy || !ui.is_quiet() {
            ui.print(&lock_report::text(name, identity, unreachable_kind))?;
        }
    }
    Ok(reachability_exit(&observed))
}
