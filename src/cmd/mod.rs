//! The commands.
//!
//! [`main`] parses the command line and dispatches to the command's module. A typical command loads a
//! `Workspace` from the local files, connects to the nodes inside `block_on`, and prints through `Ui`. It
//! returns an [`Exit`] code or a [`Failure`]; failures are printed here, as text or JSON.

mod adopt;
mod alerts;
mod app;
mod apply;
mod backup;
mod branch;
mod bundle;
mod consent;
mod console;
mod data;
mod destroy;
mod dr;
mod drift;
mod drill;
mod exec;
mod explain;
mod failover;
mod fmt;
mod graph;
mod history;
mod hosts;
mod import;
mod init;
mod inspect;
mod k3s_snapshot;
mod kubeconfig;
mod leader;
mod lock;
mod logs;
mod node;
mod output;
mod patch;
mod pin;
mod plan;
mod psql;
mod html_file;
mod redis;
mod rehearse;
mod render;
mod secrets;
mod restore;
mod rollback;
mod runtime;
mod ssh;
mod status;
mod timer;
mod tunnel;
mod undo;
mod upgrade;
mod validate;
pub mod cli;

#[cfg(test)]
pub(crate) mod tests;

use std::ffi::OsString;

use crate::base::printed_command::Invocation;
use crate::base::printed_command::complete_commands;
use crate::base::problem::{Problem, Problems};
use crate::cmd::cli::{Cli, Command, add_second_dashes, is_json_requested};
use crate::cmd::node::args::NodeCommand;
use crate::project::options::Globals;
use crate::report::debug_log;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::{Ui, UiOptions};

/// Parses the arguments and runs the command.
pub fn main(arguments: impl IntoIterator<Item = OsString>) -> Exit {
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    if let Some(exit) = cli::completions::answer_shell(&arguments) {
        return exit;
    }
    console::sources::detach_if_child();
    if arguments.len() < 2 && !is_json_requested(&arguments) {
        Ui::new(UiOptions::default()).print_error(&cli::overview());
        return Exit::Error;
    }
    add_second_dashes(&mut arguments);
    let cli = match Cli::read(arguments.iter().cloned()) {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() && is_json_requested(&arguments) => {
            let failure = Failure::from(error);
            print_failure(&Ui::new(UiOptions { json: true, ..UiOptions::default() }), &failure);
            return failure.exit();
        }
        Err(error) => {
            // The write error is ignored, because a closed pipe is not a failure of the command.
            let _ = error.print();
            return if error.use_stderr() { Exit::Error } else { Exit::Clean };
        }
    };
    if cli.globals.debug {
        debug_log::enable();
    }
    select_inventory(&cli.globals);
    exit_if_a_template_exhausts_memory(ui_options(&cli.globals));
    let ui = Ui::new(ui_options(&cli.globals));
    let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for warning in cli::environment::warnings(variables) {
        ui.note(&warning);
    }
    let result = match (crate::connection::local_files::check_identity_exists(&cli.globals), &cli.command) {
        (Ok(()), _) => run(&ui, &cli),
        (Err(failure), Command::DriftCheck(args)) => drift::fail(&ui, &cli.globals, args, failure),
        (Err(failure), _) => Err(failure),
    };
    result.inspect_err(|failure| print_failure(&ui, failure)).unwrap_or_else(|failure| failure.exit())
}

#[expect(clippy::exit, reason = "the rendering thread cannot be stopped")]
fn exit_if_a_template_exhausts_memory(options: UiOptions) {
    let report = move |problem: Problem| {
        print_failure(&Ui::new(options), &Problems::from(problem).into());
        std::process::exit(Exit::Error.code().into())
    };
    crate::playbook::render::memory::ON_EXCESS.get_or_init(|| Box::new(report));
}

/// Makes printed commands name the inventory, unless it is the default.
fn select_inventory(globals: &Globals) {
    let default = std::env::var_os("HACLUSTER_FILE").unwrap_or_else(|| "cluster.toml".into());
    let is_default = std::path::absolute(&globals.file).ok() == std::path::absolute(default).ok();
    if !is_default {
        Invocation::select_inventory(&globals.file.to_string_lossy());
    }
}

fn ui_options(globals: &Globals) -> UiOptions {
    UiOptions {
        color: globals.color.decide(|name| std::env::var(name).ok()),
        json: globals.json,
        verbose: globals.verbose,
        quiet: globals.quiet,
    }
}

#[expect(clippy::too_many_lines, reason = "one line for each command")]
fn run(ui: &Ui, cli: &Cli) -> Result<Exit, Failure> {
    let globals = &cli.globals;
    match &cli.command {
        Command::Init(args) => init::run(ui, globals, args),
        Command::Adopt(args) => adopt::run(ui, globals, args.confirm.as_deref()),
        Command::Import(command) => import::run(ui, globals, command),
        Command::Validate(_) => validate::run(ui, globals),
        Command::Fmt(args) => fmt::run(ui, globals, args.check, args.upgrade),
        Command::Plan(args) => plan::run(ui, globals, args),
        Command::Apply(args) => apply::run(ui, globals, args),
        Command::Destroy(args) => destroy::run(ui, globals, args),
        Command::DriftCheck(args) => drift::run(ui, globals, args),
        Command::Status(args) => status::run(ui, globals, args.dsn, args.watch),
        Command::Lock(command) => lock::run(ui, globals, command),
        Command::Hosts(command) => hosts::run(ui, globals, command),
        Command::Node(NodeCommand::Add(args)) => node::add(ui, globals, args),
        Command::Node(NodeCommand::Remove(args)) => node::remove::run(ui, globals, args),
        Command::Node(NodeCommand::Drain(args)) => node::drain::drain(ui, globals, args),
        Command::Node(NodeCommand::Undrain { name }) => node::drain::undrain(ui, globals, name),
        Command::Secrets(command) => secrets::run(ui, globals, command),
        Command::Backup(command) => backup::run(ui, globals, command),
        Command::Restore(args) => restore::run(ui, globals, args),
        Command::Undo(args) => undo::run(ui, globals, args),
        Command::Branch(command) => branch::run(ui, globals, command),
        Command::Switchover(args) => leader::switchover_command(ui, globals, args),
        Command::Failover(args) => failover::run(ui, globals, args),
        Command::Dr(command) => dr::run(ui, globals, command),
        Command::Restart(args) => leader::run(ui, globals, leader::LeaderAction::Restart(&args.name)),
        Command::Reinit(args) => leader::reinit_command(ui, globals, args),
        Command::Maintenance(mode) => leader::run(ui, globals, leader::LeaderAction::Maintenance(*mode)),
        Command::Drill(args) => drill::run(ui, globals, args),
        Command::Rehearse(args) => rehearse::run(ui, globals, args),
        Command::K3sSnapshot(command) => k3s_snapshot::run(ui, globals, command),
        Command::Redis(command) => redis::run(ui, globals, command),
        Command::Data(command) => data::run(ui, globals, command),
        Command::Exec(args) => exec::run(ui, globals, args),
        Command::Ssh(args) => ssh::run(ui, globals, args),
        Command::Psql(args) => psql::run(ui, globals, args),
        Command::Tunnel(args) => tunnel::run(ui, globals, args),
        Command::Alerts(args) => alerts::run(ui, globals, args),
        Command::Logs(args) => logs::run(ui, globals, &args.components, &args.options),
        Command::Why(args) => inspect::why::run(ui, globals, args),
        Command::Forecast(args) => inspect::forecast::run(ui, globals, args),
        Command::Insights(args) => inspect::insights::run(ui, globals, args),
        Command::Console(args) => console::run(ui, globals, args),
        Command::App(command) => app::run(ui, globals, command),
        Command::Patch(args) => patch::run(ui, globals, args),
        Command::Upgrade(args) => upgrade::run(ui, globals, args),
        Command::Output(args) => output::run(ui, globals, args),
        Command::Kubeconfig(args) => kubeconfig::run(ui, globals, args),
        Command::Pin(args) => pin::run(ui, globals, args),
        Command::Bundle(args) => bundle::run(ui, globals, args),
        Command::Graph(args) => graph::run(ui, globals, args),
        Command::Render(args) => render::run(ui, globals, args),
        Command::Explain(args) => explain::run(ui, globals, args),
        Command::History(args) => history::run(ui, globals, args),
        Command::Rollback(args) => rollback::run(ui, globals, args.run.as_deref(), args.auto_approve),
        Command::Schema => explain::keys::print_schema(ui, globals),
        Command::Completions { shell } => cli::completions::run(ui, *shell),
        Command::Man { directory } => cli::man::run(ui, directory),
    }
}

fn print_failure(ui: &Ui, failure: &Failure) {
    if failure.reason == Reason::BrokenPipe {
        return;
    }
    if ui.is_json() {
        for line in failure.json() {
            // If standard output is closed, there is nowhere to report the error.
            let _ = ui.json(&line);
        }
        return;
    }
    let complete_help = |problem: &Problem| Problem {
        help: problem.help.as_deref().map(complete_commands),
        ..problem.clone()
    };
    let completed = Failure {
        reason: failure.reason,
        message: complete_commands(&failure.message),
        problems: failure.problems.iter().map(complete_help).collect(),
        hints: failure.hints.iter().map(|hint| complete_commands(hint)).collect(),
    };
    ui.print_error(&completed.text(ui.error_paint()));
}
