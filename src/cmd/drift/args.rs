//! The arguments and help text of `drift-check`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::base::duration::MINUTES;
use crate::project::options::SelectArgs;

/// Report drift since the last apply, and unhealthy services.
///
/// Changes nothing on any node. If the secrets are not available, resources that contain secrets are
/// compared only with the last applied state.
///
/// Exit codes: 0 nothing to report, 1 error, 2 drift or an unhealthy cluster, 3 only unapplied
/// configuration, 4 partial result because a node is unreachable or its response is incomplete.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct DriftCheckArgs {
    /// Run all playbook guards as root, without a sandbox.
    ///
    /// A guard is the `unless` of a command or the `run` of a wait. By default, guards run without
    /// capabilities, network, sockets or devices, and guards that need them are skipped. Only built-in
    /// guards can opt out of the sandbox.
    #[arg(long)]
    pub(crate) trust_guards: bool,
    /// Run this shell command to send an alert when the problems change.
    ///
    /// The command gets the report on standard input: `mail -s drift me@example.org`. It also runs
    /// when the check itself fails and when the problems are resolved. If the command fails, the
    /// next check runs it again.
    #[arg(long, value_name = "COMMAND")]
    pub(crate) notify: Option<String>,
    /// Write metrics for the textfile collector of `node_exporter`.
    #[arg(long, value_name = "FILE")]
    pub(crate) metrics: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) select: SelectArgs,
    #[command(subcommand)]
    pub(crate) command: Option<DriftCommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DriftCommand {
    Timer(TimerArgs),
}

/// Schedule `drift-check` on this machine, with alerts.
///
/// As root, this installs and starts a systemd timer. Otherwise it prints a line for your crontab.
/// With --notify it sends a test message, and exits with 1 if the command fails.
#[derive(Debug, Args)]
pub(crate) struct TimerArgs {
    /// Check at this interval, from 1m to 24h.
    ///
    /// A number without a unit means minutes.
    #[arg(long, value_name = "DURATION", default_value = "15m")]
    #[arg(value_parser = |text: &str| MINUTES.parse_flag(text, 1..=1440))]
    pub(crate) every: u32,
    /// Run this shell command to send an alert when the problems change.
    ///
    /// The command gets the report on standard input: `mail -s drift me@example.org`.
    #[arg(long, value_name = "COMMAND")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) notify: Option<String>,
    /// Do not send a test message.
    #[arg(long, requires = "notify")]
    pub(crate) skip_test: bool,
    /// Write metrics for the textfile collector of `node_exporter`.
    #[arg(long, value_name = "FILE")]
    pub(crate) metrics: Option<PathBuf>,
}
