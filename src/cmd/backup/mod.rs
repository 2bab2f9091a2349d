//! The `backup` command. Implements `backup list` and dispatches the other subcommands.

pub(crate) mod tasks;
pub(crate) mod args;

use std::collections::BTreeSet;

use serde_json::json;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::cmd::backup::args::BackupCommand;
use crate::cmd::runtime::block_on;
use crate::component::pgbackrest::operations::listing::{self, Listing};
use crate::component::pgbackrest::{Dumps, cluster_zone, damage_remedy};
use crate::connection::connect;
use crate::facts::{Fact, Needs};
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

pub(super) fn run(ui: &Ui, globals: &Globals, command: &BackupCommand) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    let (backups, dumps) = (workspace.names_with_role("backup"), workspace.names_with_role("dumps"));
    if dumps.is_empty() || matches!(command, BackupCommand::Now { .. } | BackupCommand::Expire) {
        require_backup_hosts(&workspace, globals)?;
    }
    match command {
        BackupCommand::List => {
            Ok(print_backups(ui, &workspace, &backups)?.max(print_dumps(ui, &workspace, &dumps)?))
        }
        BackupCommand::Now { full } => {
            block_on(tasks::run_backup(ui, &workspace, &backups, if *full { "full" } else { "diff" }))?
                .map_err(|failure| name_damaged_relations(ui, &workspace, &backups, failure))?;
            print_backups(ui, &workspace, &backups)
        }
        BackupCommand::Verify => {
            let all: BTreeSet<&str> = backups.into_iter().chain(dumps).collect();
            tasks::verify(ui, &workspace, &all.into_iter().collect::<Vec<_>>())
        }
        BackupCommand::Expire => tasks::expire(ui, &workspace, &backups),
    }
}

/// Adds the damaged relations to the failure of a backup that found page checksum errors. The backup
/// script reports only their files, because the backup host may not run PostgreSQL.
fn name_damaged_relations(ui: &Ui, workspace: &Workspace, names: &[&str], failure: Failure) -> Failure {
    if failure.reason != Reason::Host {
        return failure;
    }
    let listings =
        block_on(listing::list(ui, workspace, names)).ok().and_then(Result::ok).unwrap_or_default();
    if listings.iter().all(|listing| listing.damage.is_none()) {
        return failure;
    }
    let describe = |listing: &Listing| Some(listing.damage.as_ref()?.describe(&listing.instance.stanza));
    let lines: Vec<String> = listings.iter().filter_map(describe).chain([failure.message]).collect();
    Failure::new(failure.reason, lines.join("\n")).hint("the older backups are kept").hint(damage_remedy())
}

/// Prints the backups, recoverable ranges and problems of each instance. Returns `Exit::Differs` if
/// an instance has a problem or no usable backup.
fn print_backups(ui: &Ui, workspace: &Workspace, names: &[&str]) -> Result<Exit, Failure> {
    if names.is_empty() {
        return Ok(Exit::Clean);
    }
    let zone =
        cluster_zone(workspace.inventory.cluster.timezone.as_deref()).unwrap_or(jiff::tz::TimeZone::UTC);
    let (mut exit, mut warnings) = (Exit::Clean, Vec::new());
    for listing in block_on(listing::list(ui, workspace, names))?? {
        let Listing { instance, backups, damage, mut problems, notes } = listing;
        for note in &notes {
            ui.note(note);
        }
        if let Some(backups) = &backups {
            ui.json(&backups.json())?;
            ui.print(&backups.text(&zone))?;
        }
        problems.extend(
            damage.map(|damage| format!("{}; {}", damage.describe(&instance.stanza), damage_remedy())),
        );
        if !problems.is_empty() || backups.is_none_or(|backups| backups.rows.is_empty()) {
            exit = Exit::Differs;
        }
        for message in problems {
            ui.json(&json!({ "type": "backup_problem", "name": instance.stanza, "message": message }))?;
            warnings.push(format!("\nwarning: {message}\n"));
        }
    }
    ui.print(&warnings.concat())?;
    Ok(exit)
}

/// Prints the dump files that `[dumps]` keeps on each host. Returns `Exit::Differs` if a host has
/// none.
fn print_dumps(ui: &Ui, workspace: &Workspace, names: &[&str]) -> Result<Exit, Failure> {
    let mut is_any_empty = false;
    for name in names {
        let listing = block_on(query_host(ui, workspace, name, &Dumps::query()))??;
        let dumps = Dumps::parse(name, &listing);
        let mut line = json!(dumps);
        line["type"] = "dumps".into();
        ui.json(&line)?;
        ui.print(&dumps.to_string())?;
        is_any_empty |= dumps.files.is_empty();
    }
    Ok(if is_any_empty { Exit::Differs } else { Exit::Clean })
}

/// Returns the hosts with access to the backup repository, or an error if backups are not
/// configured.
pub(super) fn require_backup_hosts<'w>(
    cluster: &'w Cluster,
    globals: &Globals,
) -> Result<Vec<&'w str>, Failure> {
    let names = cluster.names_with_role("backup");
    if names.is_empty() {
        let message = format!("PostgreSQL backups are not configured in {}", globals.file.display());
        return Err(Failure::new(Reason::Usage, message).hint("add a [backup] table to enable them"));
    }
    Ok(names)
}

/// Runs a read-only query on one host and returns its output.
async fn query_host(ui: &Ui, workspace: &Workspace, name: &str, query: &str) -> Result<String, Failure> {
    let observed = connect::observe_hosts(ui, workspace, &Needs::query(query).on(&[name])).await?;
    let failed = |why: &str| Failure::on_host(name, why);
    match observed.facts.get(name).and_then(|facts| facts.query_outputs.get(query)) {
        Some(Fact::Present(text)) => Ok(text.clone()),
        Some(Fact::Unreadable(why)) => Err(failed(why)),
        _ => Err(failed(static_message!("the backup tools are not installed yet; run `{HACLUSTER} apply`"))),
    }
}
