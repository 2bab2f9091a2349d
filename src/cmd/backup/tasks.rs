//! The long-running backup commands: `backup now`, `backup verify` and `backup expire`.
//!
//! The work is done on the hosts, by units and a script that `[backup]` installs.

use std::time::Duration;

use serde_json::json;

use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on;
use crate::component::pgbackrest::operations::repository::repository_host;
use crate::component::pgbackrest::{
    Instance, MaintenanceResult, maintenance_script, start_backup_script, wait_for_backup_script,
};
use crate::connection::checkout::lock_cluster;
use crate::connection::connect;
use crate::exec::{Event, EventSink as _};
use crate::inventory::Inventory;
use crate::report::Reporter;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::{Connection, Output};
use crate::workspace::Workspace;

/// The timeout of a backup operation, long enough for terabytes over a slow link.
const OPERATION_TIMEOUT: Duration = Duration::from_hours(48);
const START_TIMEOUT: Duration = Duration::from_mins(1);
const VERIFY: &str = "verify";

/// Verifies all backups. Returns `Exit::Differs` if any is damaged.
pub(crate) fn verify(ui: &Ui, workspace: &Workspace, names: &[&str]) -> Result<Exit, Failure> {
    let results = block_on(run_maintenance(ui, workspace, names, VERIFY))??;
    for MaintenanceResult { name, messages } in &results {
        ui.json(&json!({ "type": "verified", "name": name, "errors": messages }))?;
        let success = format!("{name}: all backups passed verification\n");
        let problems = || messages.iter().map(|problem| format!("{name}: {problem}\n")).collect();
        ui.print(&if messages.is_empty() { success } else { problems() })?;
    }
    if results.iter().all(|result| result.messages.is_empty()) {
        return Ok(Exit::Clean);
    }
    ui.note(&format!("Take a new backup with `{HACLUSTER} backup now --full`, then remove the damaged ones with `{HACLUSTER} backup expire`."));
    Ok(Exit::Differs)
}

/// Removes expired backups and prints which were removed.
pub(crate) fn expire(ui: &Ui, workspace: &Workspace, names: &[&str]) -> Result<Exit, Failure> {
    for MaintenanceResult { name, messages } in block_on(run_maintenance(ui, workspace, names, "expire"))?? {
        ui.json(&json!({ "type": "expired", "name": name, "removed": messages }))?;
        let removed = if messages.is_empty() { "nothing".to_owned() } else { messages.join(", ") };
        ui.print(&format!("{name}: removed {removed}\n"))?;
    }
    Ok(Exit::Clean)
}

/// Starts a backup of the given `kind` (`full` or `diff`) and waits for it to finish.
///
/// The unit is started on every host, but only the repository host or the primary takes the backup;
/// the others skip it. The backup continues if hacluster stops waiting.
pub(crate) async fn run_backup(
    ui: &Ui,
    workspace: &Workspace,
    names: &[&str],
    kind: &str,
) -> Result<(), Failure> {
    let reached = connect::connect_with_progress(ui, workspace, names).await?.ok;
    require_repository_host(&workspace.inventory, &reached)?;
    let hosts = lock_cluster(ui, workspace, &reached, "backup now").await?;
    let mut stanzas = Vec::new();
    for host in reached.keys() {
        let output = hosts.run_checked(host, &start_backup_script(kind), START_TIMEOUT).await?;
        stanzas.extend(output.lines().map(str::to_owned));
    }
    drop(hosts);
    let mut errors = Vec::new();
    for (host, link) in &reached {
        let output = run_task(ui, host, link, "backup now", &wait_for_backup_script(kind)).await?;
        if !output.success() {
            errors.push(format!("{host}: {}", output.redacted_error_text()));
        }
    }
    if !errors.is_empty() {
        return Err(Failure::new(Reason::Host, errors.join("\n")));
    }
    require_all_stanzas(&workspace.inventory, &stanzas, "back up")
}

/// Fails unless some host has processed each instance's stanza. A host that is not responsible for
/// a stanza skips it and succeeds.
fn require_all_stanzas(inventory: &Inventory, processed: &[String], verb: &str) -> Result<(), Failure> {
    let instances = Instance::all(inventory);
    let Some(skipped) = instances.iter().find(|instance| !processed.contains(&instance.stanza)) else {
        return Ok(());
    };
    let message = format!("cannot {verb} {}: no reachable node takes its backups", skipped.stanza);
    Err(Failure::new(Reason::Unreachable, message)
        .hint(format!("check with `{HACLUSTER} status` that it has a primary, and that no change is waiting for `{HACLUSTER} apply`")))
}

/// Runs the maintenance action `verb` and returns the results of the hosts that currently take
/// backups.
async fn run_maintenance(
    ui: &Ui,
    workspace: &Workspace,
    names: &[&str],
    verb: &str,
) -> Result<Vec<MaintenanceResult>, Failure> {
    let mut results = Vec::new();
    let reached = connect::connect_with_progress(ui, workspace, names).await?.ok;
    require_repository_host(&workspace.inventory, &reached)?;
    for (host, link) in &reached {
        let output = run_task(ui, host, link, &format!("backup {verb}"), &maintenance_script(verb)).await?;
        let host_results = MaintenanceResult::parse(&output.stdout_text());
        // `verify` also exits with an error if it finds a corrupt backup. That is a finding to report, not a
        // failure of the command.
        if !output.success() && (verb != VERIFY || host_results.is_empty()) {
            return Err(Failure::on_host(host, output.redacted_error_text()));
        }
        results.extend(host_results);
    }
    if results.is_empty() {
        return Err(Failure::new(Reason::Unreachable, "the node that takes the backups is unreachable"));
    }
    // Without a repository host, each stanza is processed by its primary.
    let is_primary_required = repository_host(&workspace.inventory).is_none();
    if is_primary_required && workspace.hosts.iter().any(|host| host.has("backup")) {
        let stanzas: Vec<String> = results.iter().map(|result| result.name.clone()).collect();
        require_all_stanzas(&workspace.inventory, &stanzas, &format!("{verb} the backups of"))?;
    }
    Ok(results)
}

fn require_repository_host(inventory: &Inventory, reached: &connect::HostConnections) -> Result<(), Failure> {
    match repository_host(inventory).filter(|host| !reached.contains_key(host)) {
        Some(host) => Err(Failure::new(Reason::Unreachable, format!("backup host `{host}` is unreachable"))
            .hint(format!("check the connection with `{HACLUSTER} ssh {host}`"))),
        None => Ok(()),
    }
}

/// Runs a long backup operation, and shows each line of its output as the progress.
async fn run_task(
    ui: &Ui,
    host: &str,
    link: &Connection,
    label: &str,
    script: &str,
) -> Result<Output, Failure> {
    let reporter = Reporter::for_read_only(ui);
    reporter.event(Event::BatchStarted { host: host.to_owned(), steps: vec![label.to_owned()] });
    let mut on_progress =
        |line: &str| reporter.event(Event::Progress { host: host.to_owned(), what: line.to_owned() });
    let output = link.run(script, OPERATION_TIMEOUT, Some(&mut on_progress)).await;
    output.map_err(|why| Failure::on_host(host, why))
}
