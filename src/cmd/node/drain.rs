//! `node drain`: moves all leader roles off a node, so that it can be restarted or shut down.

use super::remove;
use crate::cli::Globals;
use crate::cmd::block_on;
use crate::error::{Exit, Failure, Reason};
use crate::exec::Retirement;
use crate::report::Reporter;
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;
use crate::workspace::secrets_access::SecretsAccess;
use crate::workspace::tolerant_load;

pub(crate) fn run(ui: &Ui, globals: &Globals, name: &str) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Required)?;
    workspace.check_hosts([&name.to_owned()])?;
    block_on(drain(ui, &workspace, name))??;
    Ok(Exit::Clean)
}

async fn drain(ui: &Ui, workspace: &Workspace, name: &str) -> Result<(), Failure> {
    let reporter = Reporter::for_read_only(ui);
    let leaving = remove::inspect_leaving_node(workspace, name, &reporter).await;
    reporter.finish();
    let mut leaving = leaving?;
    leaving.wait_for_successor(ui).await;
    leaving.check_can_stop()?;
    let unreachable =
        || Failure::new(Reason::Unreachable, format!("cannot drain {name}: the node is unreachable"));
    let retirement = Retirement::begin(&leaving.reached.ok, name, "node drain").await;
    let retirement = retirement?.ok_or_else(unreachable)?;
    ui.print(&leaving.describe_handovers())?;
    let entry = HistoryEntry::start(ui, workspace, format!("node drain {name}"));
    entry.finish(leaving.hand_over(ui, workspace, &retirement).await)?;
    Ok(ui.print_success(&format!(
        "{name} has no leader role, and the cluster can run without it. You can restart it or shut it down.\n"
    ))?)
}
