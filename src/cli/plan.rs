//! Arguments of `plan`, `apply` and `drift-check`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{AllowArgs, SelectArgs};
use crate::duration::MINUTES;

/// Show the changes that `apply` would make, and why.
///
/// Changes nothing on any node.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each bool is an independent flag")]
pub struct PlanArgs {
    /// Exit with 2 if there are changes.
    #[arg(long)]
    pub detailed_exitcode: bool,
    /// Print one line per component: nodes, changes and interruptions.
    #[arg(long)]
    pub summary: bool,
    /// Print the plan as Markdown, for a comment on a pull request.
    #[arg(long, conflicts_with_all = ["summary", "json"])]
    pub markdown: bool,
    /// Write no file on this machine.
    ///
    /// Missing secrets get temporary values, and unknown host keys are refused instead of pinned.
    #[arg(long, conflicts_with_all = ["html", "out"])]
    pub no_write: bool,
    /// Do not show file diffs.
    #[arg(long)]
    pub no_diff: bool,
    /// Has no effect. Accepted for compatibility with earlier releases.
    #[arg(long, hide = true)]
    pub full: bool,
    /// Also write the plan to this HTML file, readable only by you.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Save the plan for `apply FILE`. The file contains no secrets.
    #[arg(short, long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub allow: AllowArgs,
    #[command(flatten)]
    pub select: SelectArgs,
}

/// Show the plan, ask for confirmation and make the changes.
///
/// Applying is idempotent: a second run changes nothing.
///
/// With FILE, applies a plan saved by `plan --out FILE` without asking for confirmation. The plan is
/// rejected if the configuration or one of the plan's resources has changed since; changes to other
/// resources are ignored. The --allow-destroy and --adopt options are saved with the plan.
#[derive(Debug, Default, Args)]
pub struct ApplyArgs {
    /// A plan saved by `plan --out`.
    #[arg(value_name = "FILE", conflicts_with_all = ["target", "exclude", "on", "allow_destroy", "adopt"])]
    pub plan: Option<PathBuf>,
    /// Do not ask for confirmation.
    #[arg(long)]
    pub auto_approve: bool,
    /// Start no new steps after a failure; running steps finish.
    #[arg(long)]
    pub fail_fast: bool,
    #[command(flatten)]
    pub allow: AllowArgs,
    /// Do not show file diffs.
    #[arg(long)]
    pub no_diff: bool,
    /// Work on at most N nodes at once [default: `limits.hosts`, or 64].
    #[arg(long, value_name = "N", env = "HACLUSTER_PARALLELISM", hide_env_values = true)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub parallelism: Option<u32>,
    #[command(flatten)]
    pub select: SelectArgs,
    /// The command that this apply is a part of, which the history lists instead of `apply`.
    #[arg(skip)]
    pub parent_command: Option<String>,
}

impl ApplyArgs {
    /// Returns the default arguments for an apply that runs as a part of `command`.
    pub fn for_command(command: impl Into<String>) -> Self {
        Self { parent_command: Some(command.into()), ..Self::default() }
    }
}

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct DriftCheckArgs {
    /// Run all playbook guards as root, without a sandbox.
    ///
    /// A guard is the `unless` of a command or the `run` of a wait. By default, guards run without
    /// capabilities, network, sockets or devices, and guards that need them are skipped. Only built-in
    /// guards can opt out of the sandbox.
    #[arg(long)]
    pub trust_guards: bool,
    /// Run this shell command to send an alert when the problems change.
    ///
    /// The command gets the report on standard input: `mail -s drift me@example.org`. It also runs
    /// when the check itself fails and when the problems are resolved. If the command fails, the
    /// next check runs it again.
    #[arg(long, value_name = "COMMAND")]
    pub notify: Option<String>,
    /// Write metrics for the textfile collector of `node_exporter`.
    #[arg(long, value_name = "FILE")]
    pub metrics: Option<PathBuf>,
    #[command(flatten)]
    pub select: SelectArgs,
    #[command(subcommand)]
    pub command: Option<DriftCommand>,
}

#[derive(Debug, Subcommand)]
pub enum DriftCommand {
    Timer(TimerArgs),
}

/// Schedule `drift-check` on this machine, with alerts.
///
/// As root, this installs and starts a systemd timer. Otherwise it prints a line for your crontab.
/// With --notify it sends a test message, and exits with 1 if the command fails.
#[derive(Debug, Args)]
pub struct TimerArgs {
    /// Check at this interval, from 1m to 24h.
    ///
    /// A number without a unit means minutes.
    #[arg(long, value_name = "DURATION", default_value = "15m")]
    #[arg(value_parser = |text: &str| MINUTES.parse_flag(text, 1..=1440))]
    pub every: u32,
    /// Run this shell command to send an alert when the problems change.
    ///
    /// The command gets the report on standard input: `mail -s drift me@example.org`.
    #[arg(long, value_name = "COMMAND")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub notify: Option<String>,
    /// Do not send a test message.
    #[arg(long, requires = "notify")]
    pub skip_test: bool,
    /// Write metrics for the textfile collector of `node_exporter`.
    #[arg(long, value_name = "FILE")]
    pub metrics: Option<PathBuf>,
}
