//! Owns the words of `plan`, `apply` and `drift-check`. Must not know what they do.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{AllowArgs, SelectArgs};

/// Show what `apply` would do, and why. Changes nothing on any host.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub struct PlanArgs {
    /// Exit with 2 when there are changes.
    #[arg(long)]
    pub detailed_exitcode: bool,
    /// Only a line for each component and its hosts: how much changes, and what is interrupted.
    #[arg(long)]
    pub summary: bool,
    /// Leave out how the content of files would change.
    #[arg(long)]
    pub no_diff: bool,
    /// Also read files whose inode, size and times are as `apply` left them.
    #[arg(long)]
    pub full: bool,
    /// Write the plan into this file, too, as a page for a browser. Only you may read it.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Keep the plan in this file, for `apply FILE`. It holds no secrets.
    #[arg(short, long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub allow: AllowArgs,
    #[command(flatten)]
    pub select: SelectArgs,
}

/// Show the plan, ask, carry it out. A second run has nothing to do.
///
/// With FILE, a plan that `plan --out FILE` kept: it was reviewed, so nobody is
/// asked. It is refused when the configuration changed or when one of its
/// resources is otherwise than it was; changes elsewhere do not matter. What
/// `plan` was allowed is kept with it.
#[derive(Debug, Default, Args)]
pub struct ApplyArgs {
    /// A saved plan.
    #[arg(value_name = "FILE", conflicts_with_all = ["target", "exclude", "on", "allow_destroy", "adopt"])]
    pub plan: Option<PathBuf>,
    /// Do not ask.
    #[arg(long)]
    pub auto_approve: bool,
    /// Begin nothing more, on no host, once a step failed; what runs is waited for.
    #[arg(long)]
    pub fail_fast: bool,
    #[command(flatten)]
    pub allow: AllowArgs,
    /// Leave out how the content of files would change.
    #[arg(long)]
    pub no_diff: bool,
    /// Hosts worked on at once [default: hosts in [limits], else 64].
    #[arg(long, value_name = "N", env = "HACLUSTER_PARALLELISM", hide_env_values = true)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub parallelism: Option<u32>,
    #[command(flatten)]
    pub select: SelectArgs,
}

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct DriftCheckArgs {
    /// Run all guards of playbooks (`unless` of a command, `run` of a wait) as root
    /// and unconfined. Without it they have no capability, network, socket or device,
    /// and those that need one are left out; only built-in ones that say so have them.
    #[arg(long)]
    pub trust_guards: bool,
    /// Run this shell command to send an alert when the problems change.
    ///
    /// The command gets the report on standard input: `mail -s drift me@example.org`. It also runs
    /// when the check itself fails and when the problems are resolved. If the command fails, the
    /// next check runs it again.
    #[arg(long, value_name = "COMMAND")]
    pub notify: Option<String>,
    /// Write metrics for the textfile collector of Prometheus' `node_exporter`.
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
    /// Minutes between checks, from 1 to 1440.
    #[arg(long, value_name = "MINUTES", default_value = "15")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1440))]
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
    /// Write metrics for the textfile collector of Prometheus' `node_exporter`.
    #[arg(long, value_name = "FILE")]
    pub metrics: Option<PathBuf>,
}
