//! `rehearse`: runs a change or a fault on a temporary copy of the cluster.
//!
//! The command runs twice. The first process has the operator's privileges and network: it adapts the
//! inventories (`adapt`), collects the files for the copy (`staging`) and starts the sandbox. The second process
//! runs inside the sandbox (`steps`). Only the second process changes hosts, and it has neither a route to the
//! real ones nor their credentials.

mod adapt;
mod network;
mod shared;
mod staging;
mod steps;
mod write_load;
pub(super) mod leftovers;
pub(crate) mod args;
pub(super) mod sandbox;

use std::ffi::OsString;

use serde_json::json;

use self::shared::{INVENTORY, PENDING_INVENTORY, local_error, passphrase_name, text_setting};
use self::staging::Staging;
use super::backup;
use crate::cmd::drill::args::{Fault, FaultSelection};
use crate::cmd::rehearse::args::{RehearseArgs, RehearseCommand, SandboxArgs};
use crate::cmd::runtime::block_on;
use crate::component::pgbackrest::operations::newest_backup;
use crate::inventory::{self, Inventory};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::project::state_dir::recorded_runs;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::secret::Secret;
use crate::workspace::Workspace;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &RehearseArgs) -> Result<Exit, Failure> {
    let has_backup = match args.command {
        RehearseCommand::Restore => true,
        RehearseCommand::Prepare => false,
        RehearseCommand::Clean => return leftovers::clean(ui, globals),
        _ => args.sandbox.with_backup,
    };
    if sandbox::is_inside() {
        return steps::run(ui, globals, args.command, has_backup);
    }
    let real =
        Workspace::load(globals, if has_backup { SecretsAccess::Required } else { SecretsAccess::Skip })?;
    check_supported(&real, args.command)?;
    let baseline = find_baseline(ui, globals, &real.inventory, &args.sandbox)?;
    let staging = Staging::create(globals)?;
    let pending = staging.add_inventory(PENDING_INVENTORY, &real.inventory)?;
    let applied = staging.add_inventory(INVENTORY, baseline.as_ref().unwrap_or(&real.inventory))?;
    let mut sandbox = staging.describe_sandbox([&applied, &pending], &args.sandbox)?;
    print_scope(ui, &real)?;
    check_pending_change(args.command, baseline.as_ref().map(|_| &applied), &pending)?;
    let is_change = matches!(args.command, RehearseCommand::Apply | RehearseCommand::Upgrade { .. });
    let first = if is_change { &applied } else { &pending };
    if !is_change || baseline.is_none() {
        staging.start_from_pending()?;
    }
    let passphrase = if has_backup { Some(copy_backup(ui, globals, &real, &staging)?) } else { None };
    sandbox.payload_host = text_setting(&first.inventory, "backup.host").map(str::to_owned);
    staging::add_secrets([&applied, &pending], passphrase)?;
    let marker = leftovers::Marker::create(globals)?;
    let status = block_on(sandbox.run(staging.path(), &inner_command(globals, args.command, has_backup)))?;
    let code = status.map_err(local_error)?.code();
    marker.finish(code)?;
    match code {
        Some(0) => Ok(Exit::Clean),
        Some(2) => Ok(Exit::Differs),
        None | Some(130) => Ok(Exit::Aborted),
        Some(_) => {
            Err(Failure::new(Reason::Internal, "the rehearsal could not run; the real cluster is unchanged"))
        }
    }
}

fn print_scope(ui: &Ui, real: &Workspace) -> Result<(), Failure> {
    let omitted = adapt::omitted_tables(&real.inventory)?;
    ui.json(&json!({ "type": "rehearsal_scope", "omitted": omitted }))?;
    if !omitted.is_empty() {
        ui.print(&format!("Not rehearsed: {}.\n", omitted.join(", ")))?;
    }
    Ok(())
}

fn check_supported(real: &Workspace, command: RehearseCommand) -> Result<(), Failure> {
    let message = if !cfg!(target_os = "linux") {
        "a rehearsal requires Linux"
    } else if !real.hosts.iter().any(|host| host.has("patroni")) {
        "a rehearsal requires an inventory with [postgres]"
    } else if matches!(command, RehearseCommand::Drill { fault: FaultSelection::One(Fault::FillDisk) }) {
        "cannot rehearse fill-disk, because the containers share this machine's storage"
    } else {
        return Ok(());
    };
    Err(Failure::new(Reason::Usage, message))
}

/// Returns the inventory that the cluster has now, or `None` for a cluster that has never been applied.
fn find_baseline(
    ui: &Ui,
    globals: &Globals,
    current: &Inventory,
    args: &SandboxArgs,
) -> Result<Option<Inventory>, Failure> {
    if let Some(file) = &args.from {
        return Ok(Some(inventory::load(file, current.catalog)?));
    }
    let runs = recorded_runs(&globals.file, &current.cluster.name)?;
    let last =
        runs.iter().rfind(|run| !run.text.is_empty() && run.seconds.is_some() && run.failed.is_empty());
    if last.is_none() {
        ui.note("This machine has no record of an apply, so the copy starts from the current inventory.");
    }
    Ok(last.map(|run| current.edited(&run.text)).transpose()?)
}

/// Fails if the rehearsal would pass without testing anything.
fn check_pending_change(
    command: RehearseCommand,
    applied: Option<&Workspace>,
    pending: &Workspace,
) -> Result<(), Failure> {
    let version = |workspace: &Workspace| workspace.inventory.postgres.version;
    let message = match command {
        RehearseCommand::Apply
            if applied.is_some_and(|old| old.flat_inventory() == pending.flat_inventory()) =>
        {
            "no setting that a rehearsal covers has changed since the last apply"
        }
        RehearseCommand::Upgrade { .. } if applied.is_none_or(|old| version(old) >= version(pending)) => {
            "`postgres.version` has not been raised since the last apply"
        }
        _ => return Ok(()),
    };
    Err(Failure::new(Reason::Usage, message)
        .hint("edit the inventory, or name its previous version with --from FILE"))
}

/// Copies the newest backup, and returns the passphrase that the operator holds for it.
fn copy_backup(ui: &Ui, globals: &Globals, real: &Workspace, staging: &Staging) -> Result<Secret, Failure> {
    let hosts = backup::require_backup_hosts(real, globals)?;
    let name = passphrase_name(&real.inventory).unwrap_or_default();
    let passphrase = real.secrets.as_ref().and_then(|secrets| secrets.get(name)).ok_or_else(|| {
        Failure::new(
            Reason::Secrets,
            format!("the backup passphrase `{name}` is not in {}", real.secrets_path().display()),
        )
    })?;
    ui.note("Copying the newest backup.");
    let label = block_on(newest_backup::download(real, &hosts, &staging.path().join("payload")))??;
    ui.print(&format!("Copied backup {label}.\n"))?;
    Ok(passphrase.clone())
}

/// Returns the command line of the process inside the sandbox.
fn inner_command(globals: &Globals, command: RehearseCommand, has_backup: bool) -> Vec<OsString> {
    let action = match command {
        RehearseCommand::Prepare | RehearseCommand::Clean => return Vec::new(),
        RehearseCommand::Apply => "apply",
        RehearseCommand::Upgrade { .. } => "upgrade",
        RehearseCommand::Drill { fault } => &format!("drill {}", fault.name()),
        RehearseCommand::Restore => "restore",
        RehearseCommand::Shell => "shell",
    };
    let flags = [
        ("--with-backup", has_backup),
        ("--json", globals.json),
        ("--verbose", globals.verbose),
        ("--quiet", globals.quiet),
    ];
    let color = match globals.color.decide(|name| std::env::var(name).ok()) {
        Some(true) => "always",
        Some(false) => "never",
        None => "auto",
    };
    let line = format!("HACLUSTER_FILE={INVENTORY} hacluster --color={color} rehearse {action}");
    line.split(' ')
        .chain(flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)))
        .map(OsString::from)
        .collect()
}
