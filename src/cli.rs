//! Owns the command line: its words, their help, their environment variables.
//! Must not know what a command does.

mod aliases;
mod destroy;
mod drill;
mod hosts;
mod leader;
mod init;
mod lock;
mod node;
mod plan;
mod refuse;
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

pub use aliases::upgrade_arguments;
pub use destroy::DestroyArgs;
pub use drill::{Chosen, DrillArgs, Fault};
pub use hosts::{HostsCommand, TrustArgs};
pub use init::InitArgs;
pub use leader::{MaintenanceCommand, ReinitArgs, RestartArgs, SwitchoverArgs};
pub use lock::LockCommand;
pub use node::{AddArgs, HandOverArgs, NodeCommand, RemoveArgs};
pub use plan::{ApplyArgs, DriftCheckArgs, DriftCommand, PlanArgs, TimerArgs};
pub use refuse::asks_for_json;
pub use remote::{ExecArgs, SshArgs};
pub use restore::{BackupCommand, RestoreArgs};
pub use secrets::SecretsCommand;
pub use select::{AllowArgs, SelectArgs};
pub use show::{BundleArgs, ExplainArgs, GraphArgs, GraphFormat, KubeconfigArgs, RenderArgs, Topic};
pub use upgrade::UpgradeArgs;

/// Turns one cluster.toml into a highly available cluster, over SSH.
///
/// Edit cluster.toml, read the plan, say yes, put drift-check into cron.
#[derive(Debug, Parser)]
#[command(
    name = "hacluster",
    version = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILD_COMMIT"), ")"),
    propagate_version = true,
    subcommand_required = true,
    arg_required_else_help = false,
    after_help = "Exit codes: 0 nothing to report, 1 error, 2 changes, drift or an unhealthy cluster, \
                  3 only unapplied configuration, 4 some host unreachable, 5 interrupted and resumable, \
                  130 a second Ctrl-C."
)]
pub struct Cli {
    #[command(flatten)]
    pub globals: Globals,
    #[command(subcommand)]
    pub command: Command,
}

/// What every command takes.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub struct Globals {
    /// The inventory.
    #[arg(short, long, global = true, value_name = "FILE", env = "HACLUSTER_FILE", hide_env_values = true)]
    #[arg(default_value = "cluster.toml")]
    pub file: PathBuf,

    /// Your own templates; a file replaces the built-in one of its name
    /// [default: templates/ beside the inventory].
    #[arg(long, global = true, value_name = "DIR", env = "HACLUSTER_TEMPLATES", hide_env_values = true)]
    pub templates: Option<PathBuf>,

    /// Your own playbooks; a file replaces the built-in one of its name
    /// [default: playbooks/ beside the inventory].
    #[arg(long, global = true, value_name = "DIR", env = "HACLUSTER_PLAYBOOKS", hide_env_values = true)]
    pub playbooks: Option<PathBuf>,

    /// The private key that opens secrets.age: an age key file or an OpenSSH ed25519 key
    /// [default: hacluster/age.txt in your configuration folder, then `~/.ssh/id_ed25519`].
    #[arg(long, global = true, value_name = "FILE", env = "HACLUSTER_AGE_KEY_FILE", hide_env_values = true)]
    pub identity: Option<PathBuf>,

    /// When to colour. `auto` obeys `NO_COLOR` and `CLICOLOR_FORCE`.
    #[arg(long, global = true, value_name = "WHEN", env = "HACLUSTER_COLOR", hide_env_values = true)]
    #[arg(default_value = "auto")]
    pub color: Color,

    /// Print versioned JSON lines instead of text.
    #[arg(long, global = true, env = "HACLUSTER_JSON", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue)]
    pub json: bool,

    /// Print more: new files in full, every output line of a step.
    #[arg(short, long, global = true, env = "HACLUSTER_VERBOSE", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue, conflicts_with = "quiet")]
    pub verbose: bool,

    /// Print less: no progress, no remarks, no word of what was done; nothing at all when
    /// all is well. What was asked for is printed all the same: a graph, a template.
    #[arg(short, long, global = true, env = "HACLUSTER_QUIET", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue)]
    pub quiet: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Color {
    Auto,
    Always,
    Never,
}

impl Color {
    /// `None`: wherever there is a terminal. See <https://no-color.org> and
    /// <https://bixense.com/clicolors/>.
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
    /// Take over a Patroni cluster that somebody else set up, while PostgreSQL goes on.
    ///
    /// `init` describes it in cluster.toml. Then hacluster sets up its own etcd beside it, and its
    /// own Patroni in place of the other one. Connections stay. After Ctrl-C run it again.
    Adopt {
        /// The cluster's name, in place of the question for it.
        #[arg(long, value_name = "NAME")]
        confirm: Option<String>,
    },
    /// Check the inventory, the playbooks and the templates. Contacts no host.
    Validate,
    /// Lay the inventory out anew: spaces, quotes, values below each other. Contacts no host.
    ///
    /// Comments, order and values stay as they are.
    Fmt {
        /// Only say whether it would change; then the exit code is 2.
        #[arg(long)]
        check: bool,
        /// Also replace deprecated names in the inventory and in your playbooks and templates.
        #[arg(long)]
        upgrade: bool,
    },
    Plan(PlanArgs),
    Apply(ApplyArgs),
    Destroy(DestroyArgs),
    /// Say what moved away from what was last applied, and what is unhealthy. Writes to no host.
    ///
    /// Exit codes: 0 nothing, 2 drift or an unhealthy cluster, 3 only configuration that was not applied yet,
    /// 4 some host did not answer or not whole (then the result is partial), 1 error.
    /// Without secrets, what holds some is compared with what was last applied only.
    DriftCheck(DriftCheckArgs),
    /// Show members, leaders, votes, and what they still owe.
    ///
    /// Exit codes: 0 healthy, 2 unhealthy, 4 some host did not answer.
    Status {
        /// Print how applications reach the declared databases instead. Contacts no host.
        #[arg(long)]
        dsn: bool,
    },
    /// Say who is at work on the hosts.
    #[command(subcommand)]
    Lock(LockCommand),
    /// Say whose host keys are trusted.
    #[command(subcommand)]
    Hosts(HostsCommand),
    /// Add a machine to the file, or take one out of service.
    #[command(subcommand)]
    Node(NodeCommand),
    /// The cluster's passwords and keys: who may read them, new values.
    #[command(subcommand)]
    Secrets(SecretsCommand),
    /// List the backups of PostgreSQL, or make one.
    #[command(subcommand)]
    Backup(BackupCommand),
    Restore(RestoreArgs),
    Switchover(SwitchoverArgs),
    Restart(RestartArgs),
    Reinit(ReinitArgs),
    #[command(subcommand)]
    Maintenance(MaintenanceCommand),
    Upgrade(UpgradeArgs),
    Drill(DrillArgs),
    Exec(ExecArgs),
    Ssh(SshArgs),
    Kubeconfig(KubeconfigArgs),
    Bundle(BundleArgs),
    Graph(GraphArgs),
    Render(RenderArgs),
    Explain(ExplainArgs),
    /// List earlier runs from this machine: what they changed, and what failed.
    History,
    /// Undo the last apply, or return to the inventory of an earlier run.
    ///
    /// Shows how cluster.toml changes, asks for confirmation, saves the current file as
    /// cluster.toml.old, and applies. Your own playbooks and templates, secrets and data are not
    /// rolled back.
    Rollback {
        /// A run that `history` lists [default: the run before the last change of settings].
        #[arg(value_name = "RUN")]
        run: Option<String>,
        /// Do not ask.
        #[arg(long)]
        auto_approve: bool,
    },
    /// Print a JSON schema of cluster.toml, by which editors complete and check it.
    Schema,
    /// Print a completion script for a shell.
    Completions {
        /// The shell.
        shell: Shell,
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
    fn colours() {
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
