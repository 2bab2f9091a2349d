//! The arguments and help text of `patch`.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

use super::window::Window;
use crate::base::duration::SECONDS;

/// Install package updates and reboot, one node at a time.
///
/// Before a node is updated, its Kubernetes pods are evicted and its leader roles move to other nodes.
/// The next node starts only when the cluster is healthy again. If the command is interrupted, run it
/// again.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
#[expect(clippy::struct_excessive_bools, reason = "each field is a flag")]
pub(crate) struct PatchArgs {
    /// Only list the updates, and exit with 2 if a node needs patching.
    ///
    /// This refreshes apt's package lists on the nodes.
    #[arg(long)]
    pub(crate) check: bool,
    /// Patch only these nodes: a name, a pattern, or @ROLE.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub(crate) on: Vec<String>,
    /// Also reboot nodes that are up to date.
    #[arg(long)]
    pub(crate) reboot: bool,
    /// Reboot a node even if the cluster is too small to run without it.
    #[arg(long)]
    pub(crate) allow_downtime: bool,
    /// Wait this long for each drain, reboot and health check.
    ///
    /// A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "15m")]
    #[arg(value_parser = |text: &str| SECONDS.parse_flag(text, 1..=86_400))]
    pub(crate) timeout: u32,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long, conflicts_with = "check")]
    pub(crate) auto_approve: bool,
    /// Run unattended in this weekly window, such as "Sun 03:00-06:00".
    ///
    /// Requires a cluster without problems, a restore test in the last 14 days, and no failed earlier run. No node
    /// starts outside the window, which is in this machine's time zone.
    #[arg(long, value_name = "WINDOW", requires = "auto_approve")]
    pub(crate) window: Option<Window>,
    /// Run this shell command if the run is refused or fails.
    ///
    /// The command gets the error on standard input: `mail -s patch me@example.org`.
    #[arg(long, value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) notify: Option<String>,
    #[command(subcommand)]
    pub(crate) command: Option<PatchCommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum PatchCommand {
    Timer(PatchTimerArgs),
}

/// Schedule `patch` on this machine, in a weekly window.
///
/// As root, this installs a systemd timer. Otherwise it prints a line for your crontab. It sends a test message, and
/// exits with 1 if that fails.
#[derive(Debug, Args)]
pub(crate) struct PatchTimerArgs {
    /// The day and the hours, in this machine's time zone.
    #[arg(long, value_name = "WINDOW", default_value = "Sun 03:00-06:00")]
    pub(crate) window: Window,
    /// Run this shell command if a run is refused or fails.
    ///
    /// The command gets the error on standard input: `mail -s patch me@example.org`.
    #[arg(long, value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) notify: String,
    /// Do not send a test message.
    #[arg(long)]
    pub(crate) skip_test: bool,
}
