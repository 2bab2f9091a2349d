//! The command line as a whole: its parser, the list of commands, completions and man pages.
//!
//! [`upgrade_arguments`] first translates deprecated and Terraform-style spellings, and [`Cli::read`]
//! then parses the result. Each command declares its own arguments, whose doc comments are its help text.

mod single_dash;
mod foreign;
mod help;
mod parse;
pub(super) mod completions;
pub(super) mod man;
pub(super) mod environment;

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use clap_complete::Shell;

use crate::cmd::adopt::args::AdoptArgs;
use crate::cmd::alerts::AlertsArgs;
use crate::cmd::app::args::AppCommand;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::backup::args::BackupCommand;
use crate::cmd::branch::BranchCommand;
use crate::cmd::bundle::BundleArgs;
use crate::cmd::console::ConsoleArgs;
use crate::cmd::data::args::DataCommand;
use crate::cmd::destroy::DestroyArgs;
use crate::cmd::dr::args::DrCommand;
use crate::cmd::drift::args::DriftCheckArgs;
use crate::cmd::drill::args::DrillArgs;
use crate::cmd::exec::ExecArgs;
use crate::cmd::explain::args::ExplainArgs;
use crate::cmd::failover::args::FailoverArgs;
use crate::cmd::fmt::FmtArgs;
use crate::cmd::graph::args::GraphArgs;
use crate::cmd::history::HistoryArgs;
use crate::cmd::hosts::args::HostsCommand;
use crate::cmd::import::args::ImportCommand;
use crate::cmd::init::args::InitArgs;
use crate::cmd::inspect::forecast::ForecastArgs;
use crate::cmd::inspect::insights::InsightsArgs;
use crate::cmd::inspect::why::WhyArgs;
use crate::cmd::k3s_snapshot::K3sSnapshotCommand;
use crate::cmd::kubeconfig::KubeconfigArgs;
use crate::cmd::leader::args::{MaintenanceCommand, ReinitArgs, RestartArgs, SwitchoverArgs};
use crate::cmd::lock::LockCommand;
use crate::cmd::logs::args::LogsArgs;
use crate::cmd::node::args::NodeCommand;
use crate::cmd::output::OutputArgs;
use crate::cmd::patch::args::PatchArgs;
use crate::cmd::pin::PinArgs;
use crate::cmd::plan::PlanArgs;
use crate::cmd::psql::PsqlArgs;
use crate::cmd::redis::RedisCommand;
use crate::cmd::rehearse::args::RehearseArgs;
use crate::cmd::render::RenderArgs;
use crate::cmd::restore::args::RestoreArgs;
use crate::cmd::rollback::RollbackArgs;
use crate::cmd::secrets::args::SecretsCommand;
use crate::cmd::ssh::SshArgs;
use crate::cmd::status::args::StatusArgs;
use crate::cmd::tunnel::TunnelArgs;
use crate::cmd::undo::args::UndoArgs;
use crate::cmd::upgrade::UpgradeArgs;
use crate::cmd::validate::ValidateArgs;
use crate::project::options::Globals;
pub(super) use help::overview;
pub use parse::is_json_requested;
pub use single_dash::add_second_dashes;

/// Provision and operate a highly available cluster over SSH.
///
/// Describe the cluster in cluster.toml, review the changes with `plan`, make them with `apply`, and
/// monitor the result with `drift-check`.
#[derive(Debug, Parser)]
#[command(
    name = "hacluster",
    version = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILD_COMMIT"), ")"),
    propagate_version = true,
    subcommand_required = true,
    arg_required_else_help = false,
    after_help = "Exit codes: 0 nothing to report, 1 error, 2 changes, drift or an unhealthy cluster, \
                  3 only unapplied configuration, 4 a node is unreachable, 5 interrupted and resumable, \
                  130 aborted by a second Ctrl-C."
)]
pub struct Cli {
    #[command(flatten)]
    pub(crate) globals: Globals,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Init(InitArgs),
    Adopt(AdoptArgs),
    #[command(subcommand)]
    Import(ImportCommand),
    Validate(ValidateArgs),
    Fmt(FmtArgs),
    Plan(PlanArgs),
    Apply(ApplyArgs),
    Destroy(DestroyArgs),
    DriftCheck(DriftCheckArgs),
    Status(StatusArgs),
    #[command(subcommand)]
    Lock(LockCommand),
    #[command(subcommand)]
    Hosts(HostsCommand),
    #[command(subcommand)]
    Node(NodeCommand),
    #[command(subcommand)]
    Secrets(SecretsCommand),
    #[command(subcommand)]
    Backup(BackupCommand),
    Restore(RestoreArgs),
    Undo(UndoArgs),
    #[command(subcommand)]
    Branch(BranchCommand),
    Switchover(SwitchoverArgs),
    Failover(FailoverArgs),
    #[command(subcommand)]
    Dr(DrCommand),
    Restart(RestartArgs),
    Reinit(ReinitArgs),
    #[command(subcommand)]
    Maintenance(MaintenanceCommand),
    Upgrade(UpgradeArgs),
    Drill(DrillArgs),
    Rehearse(RehearseArgs),
    #[command(subcommand)]
    K3sSnapshot(K3sSnapshotCommand),
    #[command(subcommand)]
    Redis(RedisCommand),
    #[command(subcommand)]
    Data(DataCommand),
    #[command(subcommand)]
    App(AppCommand),
    Exec(ExecArgs),
    Ssh(SshArgs),
    Psql(PsqlArgs),
    Tunnel(TunnelArgs),
    Logs(LogsArgs),
    Alerts(AlertsArgs),
    Why(WhyArgs),
    Forecast(ForecastArgs),
    Insights(InsightsArgs),
    Console(ConsoleArgs),
    Patch(PatchArgs),
    Output(OutputArgs),
    Kubeconfig(KubeconfigArgs),
    Pin(PinArgs),
    Bundle(BundleArgs),
    Graph(GraphArgs),
    Render(RenderArgs),
    Explain(ExplainArgs),
    History(HistoryArgs),
    Rollback(RollbackArgs),
    /// Print the JSON Schema of cluster.toml for use in editors.
    Schema,
    /// Print a shell completion script.
    Completions {
        /// The shell to generate the script for.
        shell: Shell,
    },
    /// Write a man page for each command into a directory.
    Man {
        /// The directory, which is created if necessary.
        directory: PathBuf,
    },
}

#[cfg(test)]
mod tests {
    use crate::cmd::cli::*;

    #[test]
    fn the_command_line_is_well_formed() {
        use clap::CommandFactory as _;
        Cli::command().debug_assert();
    }
}
