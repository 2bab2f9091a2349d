//! The command line: commands, flags, help text and environment variables.
//!
//! [`upgrade_arguments`] first translates deprecated and Terraform-style spellings, and [`Cli::read`]
//! then parses the result. The commands themselves are in `cmd`. Doc comments on the clap types are the
//! help text.

mod alerts;
mod aliases;
mod data;
mod destroy;
mod dr;
mod drill;
mod failover;
mod help;
mod hosts;
mod import;
mod k3s_snapshot;
mod leader;
mod init;
mod lock;
mod logs;
mod node;
mod output;
mod parse;
mod patch;
mod plan;
mod psql;
mod redis;
mod rehearse;
mod remote;
mod restore;
mod secrets;
mod select;
mod show;
mod upgrade;

use std::path::PathBuf;

use clap::builder::BoolishValueParser;
use clap::{ArgAction, Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;

pub use alerts::{AlertsArgs, AlertsCommand, SilenceArgs};
pub use aliases::upgrade_arguments;
pub use data::{DataAcceptArgs, DataCommand, DataRestoreArgs, StoreSelection};
pub use destroy::DestroyArgs;
pub use dr::{DemoteArgs, DrCommand, PromoteArgs};
pub use drill::{DrillArgs, Fault, FaultSelection};
pub use failover::FailoverArgs;
pub use hosts::{HostsCommand, TrustArgs};
pub use import::{ImportCommand, ImportSourceArgs};
pub use init::InitArgs;
pub use k3s_snapshot::{K3sRestoreArgs, K3sSnapshotCommand};
pub use leader::{MaintenanceCommand, ReinitArgs, RestartArgs, SwitchoverArgs};
pub use lock::LockCommand;
pub use logs::LogsArgs;
pub use node::{AddArgs, DrainArgs, NodeCommand, RemoveArgs};
pub use output::OutputArgs;
pub use parse::is_json_requested;
pub use patch::PatchArgs;
pub use plan::{ApplyArgs, DriftCheckArgs, DriftCommand, PlanArgs, TimerArgs};
pub use psql::PsqlArgs;
pub use redis::{RedisCommand, RedisPromoteArgs};
pub use rehearse::{RehearseArgs, RehearseCommand, SandboxArgs};
pub use remote::{ExecArgs, SshArgs};
pub use restore::{BackupCommand, RestoreArgs};
pub use secrets::SecretsCommand;
pub use select::{AllowArgs, SelectArgs};
pub use show::{BundleArgs, ExplainArgs, GraphArgs, GraphFormat, KubeconfigArgs, PinArgs, RenderArgs, Topic};
pub use upgrade::UpgradeArgs;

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
    pub globals: Globals,
    #[command(subcommand)]
    pub command: Command,
}

/// Options that every command accepts.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
#[expect(clippy::struct_excessive_bools, reason = "each field is a flag")]
pub struct Globals {
    /// Read the inventory from this file.
    #[arg(short, long, global = true, value_name = "FILE", env = "HACLUSTER_FILE", hide_env_values = true)]
    #[arg(default_value = "cluster.toml")]
    pub file: PathBuf,

    /// Load custom templates from this directory.
    ///
    /// A file overrides the built-in template of the same name [default: templates/ next to the
    /// inventory].
    #[arg(long, global = true, value_name = "DIR", env = "HACLUSTER_TEMPLATES", hide_env_values = true)]
    pub templates: Option<PathBuf>,

    /// Load custom playbooks from this directory.
    ///
    /// A file overrides the built-in playbook of the same name [default: playbooks/ next to the
    /// inventory].
    #[arg(long, global = true, value_name = "DIR", env = "HACLUSTER_PLAYBOOKS", hide_env_values = true)]
    pub playbooks: Option<PathBuf>,

    /// Decrypt secrets.age with this private key.
    ///
    /// The file is an age key file or an OpenSSH ed25519 key [default: hacluster/age.txt in your
    /// configuration directory, then `~/.ssh/id_ed25519`].
    #[arg(long, global = true, value_name = "FILE", env = "HACLUSTER_AGE_KEY_FILE", hide_env_values = true)]
    pub identity: Option<PathBuf>,

    /// Choose when to use color.
    ///
    /// `auto` respects `NO_COLOR` and `CLICOLOR_FORCE`.
    #[arg(long, global = true, value_name = "WHEN", env = "HACLUSTER_COLOR", hide_env_values = true)]
    #[arg(default_value = "auto")]
    pub color: Color,

    /// Print versioned JSON lines instead of text.
    #[arg(long, global = true, env = "HACLUSTER_JSON", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue)]
    pub json: bool,

    /// Show new files in full, and each step with its output.
    #[arg(short, long, global = true, env = "HACLUSTER_VERBOSE", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue, conflicts_with = "quiet")]
    pub verbose: bool,

    /// Suppress progress, notes and success messages.
    ///
    /// Nothing is printed if there is nothing to report. Requested output, such as a graph or a
    /// template, is still printed.
    #[arg(short, long, global = true, env = "HACLUSTER_QUIET", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue)]
    pub quiet: bool,

    /// Log connections, probes, steps and locks to standard error.
    ///
    /// The log contains no secrets, scripts or file contents.
    #[arg(long, global = true, env = "HACLUSTER_DEBUG", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue)]
    pub debug: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Color {
    Auto,
    Always,
    Never,
}

impl Color {
    /// Returns whether color is forced on or off, or `None` to use it only on a terminal. See
    /// <https://no-color.org> and <https://bixense.com/clicolors/>.
    pub fn decide(self, variable: impl Fn(&str) -> Option<String>) -> Option<bool> {
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        match self {
            Self::Always => Some(true),
            Self::Never => Some(false),
            Self::Auto if set("NO_COLOR").is_some() => Some(false),
            Self::Auto => set("CLICOLOR_FORCE").filter(|value| value != "0").map(|_| true),
        }
    }
}

#[derive(Debug, Subcommand)]
pub enum Command {
    Init(InitArgs),
    /// Take over an existing Patroni cluster or PostgreSQL server.
    ///
    /// Run `init` first to describe the installation in cluster.toml. This command then sets up a new etcd
    /// cluster and a Patroni that hacluster manages. In a Patroni cluster, PostgreSQL keeps running and
    /// connections stay open. A standalone Debian server restarts once and becomes the primary. If the
    /// command is interrupted, run it again.
    Adopt {
        /// Confirm with the cluster's name instead of a prompt.
        #[arg(long, value_name = "NAME")]
        confirm: Option<String>,
    },
    #[command(subcommand)]
    Import(ImportCommand),
    /// Check the inventory, playbooks and templates.
    ///
    /// Does not connect to any node.
    Validate,
    /// Format the inventory.
    ///
    /// Normalizes spacing, quotes and alignment, and preserves comments, order and values. Does not
    /// connect to any node.
    Fmt {
        /// Write nothing, and exit with 2 if a file would change.
        #[arg(long)]
        check: bool,
        /// Also replace deprecated names.
        ///
        /// This applies to the inventory and to your playbooks and templates.
        #[arg(long)]
        upgrade: bool,
    },
    Plan(PlanArgs),
    Apply(ApplyArgs),
    Destroy(DestroyArgs),
    /// Report drift since the last apply, and unhealthy services.
    ///
    /// Changes nothing on any node. If the secrets are not available, resources that contain secrets are
    /// compared only with the last applied state.
    ///
    /// Exit codes: 0 nothing to report, 1 error, 2 drift or an unhealthy cluster, 3 only unapplied
    /// configuration, 4 partial result because a node is unreachable or its response is incomplete.
    DriftCheck(DriftCheckArgs),
    /// Show cluster health, leaders, quorum and pending restarts.
    ///
    /// Exit codes: 0 healthy, 2 unhealthy, 4 a node is unreachable.
    Status {
        /// Print connection strings for the declared databases instead.
        ///
        /// Does not connect to any node. The `output` command covers all services and users.
        #[arg(long)]
        dsn: bool,
        /// Repeat the report at this interval until interrupted [default: 2s].
        ///
        /// A number without a unit means seconds. With --json, prints one object per report.
        #[arg(long, value_name = "INTERVAL", num_args = 0..=1, default_missing_value = "2s")]
        #[arg(conflicts_with = "dsn")]
        #[arg(value_parser = |text: &str| crate::duration::SECONDS.parse_flag(text, 1..=3600))]
        watch: Option<u32>,
    },
    #[command(subcommand)]
    Lock(LockCommand),
    #[command(subcommand)]
    Hosts(HostsCommand),
    #[command(subcommand)]
    Node(NodeCommand),
    #[command(subcommand)]
    Secrets(SecretsCommand),
    /// List, create, verify and expire PostgreSQL backups.
    #[command(subcommand)]
    Backup(BackupCommand),
    Restore(RestoreArgs),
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
    Exec(ExecArgs),
    Ssh(SshArgs),
    Psql(PsqlArgs),
    Logs(LogsArgs),
    Alerts(AlertsArgs),
    Patch(PatchArgs),
    Output(OutputArgs),
    Kubeconfig(KubeconfigArgs),
    Pin(PinArgs),
    Bundle(BundleArgs),
    Graph(GraphArgs),
    Render(RenderArgs),
    Explain(ExplainArgs),
    /// List this machine's past runs with their changes and failures.
    History,
    /// Undo the last apply, or return to an earlier run's inventory.
    ///
    /// Shows how cluster.toml changes, asks for confirmation, saves the current file as
    /// cluster.toml.old, and applies. Custom playbooks and templates, secrets and data are not rolled
    /// back.
    Rollback {
        /// A run listed by `history` [default: the run before the last change of settings].
        #[arg(value_name = "RUN")]
        run: Option<String>,
        /// Do not ask for confirmation.
        #[arg(long)]
        auto_approve: bool,
    },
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
    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        use clap::CommandFactory as _;
        Cli::command().debug_assert();
    }

    #[test]
    fn color_follows_the_flag_and_the_environment() {
        let decide = |color: Color, set: &[(&str, &str)]| {
            color.decide(|name| set.iter().find(|(n, _)| *n == name).map(|(_, v)| (*v).to_owned()))
        };
        assert_eq!(decide(Color::Auto, &[]), None);
        assert_eq!(decide(Color::Auto, &[("NO_COLOR", ""), ("CLICOLOR_FORCE", "0")]), None);
        assert_eq!(decide(Color::Auto, &[("NO_COLOR", "1"), ("CLICOLOR_FORCE", "1")]), Some(false));
        assert_eq!(decide(Color::Auto, &[("CLICOLOR_FORCE", "1")]), Some(true));
        assert_eq!(decide(Color::Always, &[("NO_COLOR", "1")]), Some(true));
    }
}
