//! Owns the commands: one file each, and how a failure is shown.
//! Must not hold what a command does.

mod apply;
mod backup;
mod backup_care;
mod beside;
mod blame;
mod bundle;
mod bundle_folder;
mod cluster_files;
mod completions;
mod consent;
mod crontab;
mod deprecations;
mod describe;
mod destroy;
mod explain_keys;
mod disks;
mod data_folders;
mod drill;
mod drill_backups;
mod dsn;
mod drift_check;
mod drift_metrics;
mod drift_notify;
mod drift_timer;
mod drift_words;
mod environment;
mod exec;
mod explain;
mod first_look;
mod fmt;
mod requirements;
mod existing_cluster;
mod free_hosts;
mod graph;
mod guards;
mod handover;
mod history;
mod hosts;
mod init;
mod keys;
mod kubeconfig;
mod kubectl;
mod tolerance_warning;
mod nas_machine;
mod maintenance;
mod members;
mod moved;
mod likely_causes;
mod limits;
mod known_drift;
mod leader;
mod lock;
mod discovery;
mod no_host;
mod node;
mod node_drain;
mod node_remove;
mod local_files;
mod overrides;
mod own_key;
mod own_playbooks;
mod ownership;
mod package_trial;
mod pins;
mod place;
mod plan;
mod html_file;
mod ports_taken;
mod preview;
mod possible_faults;
mod preflight;
mod reach;
mod reading;
mod reads;
mod recovery_key;
mod render;
mod saved;
mod scenario;
mod secrets;
mod services;
mod recovery_agent;
mod restore;
mod rollback;
mod shown;
mod ssh;
mod state;
mod status;
mod address_conflicts;
mod adopt;
mod tolerant_load;
mod unlock;
mod upgrade;
mod validate;
mod vault;
mod world;

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::future::Future;
use std::mem::ManuallyDrop;

use tokio::runtime::{Builder, Runtime};

use crate::alias::Aliases;
use crate::cli::{Cli, Command, Globals, NodeCommand, is_json_requested, upgrade_arguments};
use crate::error::{Exit, Failure, Reason};
use crate::report::ui::{Ui, UiOptions};

/// Parses the arguments and runs the command.
pub fn main(arguments: impl IntoIterator<Item = OsString>) -> Exit {
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    let deprecated = upgrade_arguments(&mut arguments, Aliases::built_in());
    let cli = match Cli::read(arguments.iter().cloned()) {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() && is_json_requested(&arguments) => {
            let failure = Failure::from(error);
            show(&Ui::new(UiOptions { json: true, ..UiOptions::default() }), &failure);
            return failure.exit();
        }
        Err(error) => {
            // A reader that went away is no error of ours.
            let _ = error.print();
            return if error.use_stderr() { Exit::Error } else { Exit::Clean };
        }
    };
    let ui = Ui::new(wishes(&cli.globals));
    for message in &deprecated {
        deprecations::print_for_argument(&ui, message);
    }
    let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for warning in environment::warnings(variables) {
        ui.note(&warning);
    }
    let result = match (local_files::check_identity_exists(&cli.globals), &cli.command) {
        (Ok(()), _) => run(&ui, &cli),
        (Err(failure), Command::DriftCheck(args)) => drift_check::fail(&ui, &cli.globals, args, failure),
        (Err(failure), _) => Err(failure),
    };
    match result {
        Ok(exit) => exit,
        Err(failure) => {
            show(&ui, &failure);
            failure.exit()
        }
    }
}

fn wishes(globals: &Globals) -> UiOptions {
    UiOptions {
        color: globals.color.decide(|name| std::env::var(name).ok()),
        json: globals.json,
        verbose: globals.verbose,
        quiet: globals.quiet,
    }
}

fn run(ui: &Ui, cli: &Cli) -> Result<Exit, Failure> {
    let globals = &cli.globals;
    match &cli.command {
        Command::Init(args) => init::run(ui, globals, args),
        Command::Adopt { confirm } => adopt::run(ui, globals, confirm.as_deref()),
        Command::Validate => validate::run(ui, globals),
        Command::Fmt { check, upgrade } => fmt::run(ui, globals, *check, *upgrade),
        Command::Plan(args) => plan::run(ui, globals, args),
        Command::Apply(args) => apply::run(ui, globals, args),
        Command::Destroy(args) => destroy::run(ui, globals, args),
        Command::DriftCheck(args) => drift_check::run(ui, globals, args),
        Command::Status { dsn } => status::run(ui, globals, *dsn),
        Command::Lock(command) => lock::run(ui, globals, command),
        Command::Hosts(command) => hosts::run(ui, globals, command),
        Command::Node(NodeCommand::Add(args)) => node::add(ui, globals, args),
        Command::Node(NodeCommand::Remove(args)) => node_remove::run(ui, globals, args),
        Command::Node(NodeCommand::Drain(args)) => node_drain::run(ui, globals, &args.name),
        Command::Secrets(command) => secrets::run(ui, globals, command),
        Command::Backup(command) => backup::run(ui, globals, command),
        Command::Restore(args) => restore::run(ui, globals, args),
        Command::Switchover(args) => leader::switchover_command(ui, globals, args),
        Command::Restart(args) => leader::run(ui, globals, leader::LeaderAction::Restart(&args.name)),
        Command::Reinit(args) => leader::reinit_command(ui, globals, args),
        Command::Maintenance(command) => {
            leader::run(ui, globals, leader::LeaderAction::Maintenance(*command))
        }
        Command::Drill(args) => drill::run(ui, globals, args),
        Command::Exec(args) => exec::run(ui, globals, args),
        Command::Ssh(args) => ssh::run(ui, globals, args),
        Command::Upgrade(args) => upgrade::run(ui, globals, args),
        Command::Kubeconfig(args) => kubeconfig::run(ui, globals, args),
        Command::Bundle(args) => bundle::run(ui, globals, args),
        Command::Graph(args) => graph::run(ui, globals, args),
        Command::Render(args) => render::run(ui, globals, args),
        Command::Explain(args) => explain::run(ui, globals, args),
        Command::History => history::run(ui, globals),
        Command::Rollback { run, auto_approve } => rollback::run(ui, globals, run.as_deref(), *auto_approve),
        Command::Schema => explain_keys::print_schema(ui, globals),
        Command::Completions { shell } => completions::run(ui, *shell),
    }
}

fn show(ui: &Ui, failure: &Failure) {
    if failure.reason == Reason::BrokenPipe {
        return;
    }
    if ui.is_json() {
        for line in failure.json() {
            // With nobody to read it there is nobody to tell.
            let _ = ui.json(&line);
        }
        return;
    }
    ui.print_error(&failure.text(ui.error_paint()));
}

/// Runs what contacts hosts.
fn block_on<T>(future: impl Future<Output = T>) -> Result<T, Failure> {
    Ok(runtime(Builder::new_multi_thread())?.block_on(future))
}

/// For a command that waits for no person while it is connected, and then only reports. Each further
/// thread keeps the memory that answers took on their way.
fn block_on_this_thread<T>(future: impl Future<Output = T>) -> Result<T, Failure> {
    // Its connections end with the process: the report comes before the goodbyes.
    Ok(ManuallyDrop::new(runtime(Builder::new_current_thread())?).block_on(future))
}

fn runtime(mut builder: Builder) -> Result<Runtime, Failure> {
    let runtime = builder.enable_all().build();
    runtime.map_err(|error| Failure::new(Reason::Internal, format!("cannot start: {error}")))
}
