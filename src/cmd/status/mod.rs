//! `status`: combines the facts of all hosts into a report of component health and pending restarts.
//!
//! The command uses only read-only connections (probers), so it cannot change a host.

mod watch;
pub(crate) mod args;

use crate::base::printed_command::complete_commands;
use crate::cmd::runtime::block_on;
use crate::component::postgres::operations::dsn;
use crate::connection::connect;
use crate::health::{group_needs, observe_status};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::Reporter;
use crate::report::error::{Exit, Failure};
use crate::report::status::ClusterStatus;
use crate::report::ui::Ui;
use crate::workspace::tolerant_load;

pub(super) fn run(ui: &Ui, globals: &Globals, dsn: bool, watch: Option<u32>) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    if dsn {
        dsn::print_urls(ui, &workspace)?;
        return Ok(Exit::Clean);
    }
    crate::cmd::rehearse::leftovers::print_notice(ui, globals);
    if let Some(seconds) = watch {
        return block_on(watch::run(ui, &workspace, seconds))?;
    }
    let needs = group_needs(&workspace);
    let reporter = Reporter::for_read_only(ui);
    let observed = block_on(async {
        let names: Vec<&str> = needs.keys().map(String::as_str).collect();
        let reached = connect::connect_probers(&workspace, &names, &reporter).await?;
        observe_status(&workspace, &reached, &needs, &reporter).await
    });
    reporter.finish();
    let (status, reached) = observed??;
    ui.json(&status.json())?;
    let (exit, text) = exit_and_text(ui, &status, reached);
    ui.print(&text)?;
    Ok(exit)
}

/// Returns the exit status and the text to print. With `--quiet`, the text is empty for a healthy
/// cluster.
pub(super) fn exit_and_text(ui: &Ui, status: &ClusterStatus, reached: Exit) -> (Exit, String) {
    let health = if status.problems.is_empty() { Exit::Clean } else { Exit::Differs };
    let known = if status.unknown.is_empty() { Exit::Clean } else { Exit::Unreachable };
    let exit = health.max(known).max(reached);
    let is_suppressed = exit == Exit::Clean && ui.is_quiet();
    (exit, if is_suppressed { String::new() } else { complete_commands(&status.text(ui.paint())) })
}
