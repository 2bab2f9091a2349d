//! The arguments and help text of `rehearse`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::cmd::drill::args::FaultSelection;

/// Try a change, an upgrade or a fault on a temporary copy.
///
/// Starts the nodes as containers on this machine, with their real addresses but in a closed network. The real
/// cluster is never changed. Requires Debian or Ubuntu, and runs sudo unless you are root.
///
/// Exit codes: 0 the rehearsal passed, 1 error, 2 the rehearsal failed.
#[derive(Debug, Args)]
pub(crate) struct RehearseArgs {
    #[command(subcommand)]
    pub(crate) command: RehearseCommand,
    #[command(flatten)]
    pub(crate) sandbox: SandboxArgs,
}

#[derive(Debug, Clone, Copy, Subcommand)]
pub(crate) enum RehearseCommand {
    /// Apply the pending change, and measure downtime and data loss.
    Apply,
    /// Upgrade PostgreSQL, and measure downtime and data loss.
    Upgrade {
        /// Rehearse `upgrade --online`.
        #[arg(long)]
        online: bool,
        /// Rehearse `upgrade --link`.
        #[arg(long, conflicts_with = "online")]
        link: bool,
    },
    /// Inject a fault, and measure downtime and data loss.
    Drill {
        /// The fault to inject, as in `hacluster drill`.
        #[arg(value_name = "FAULT", hide_possible_values = true)]
        fault: FaultSelection,
    },
    /// Restore the newest backup onto new nodes.
    Restore,
    /// Open a shell in which hacluster operates the temporary copy.
    Shell,
    /// Download current packages for later rehearsals.
    Prepare,
    /// Delete the copy that a killed rehearsal left on this machine.
    Clean,
}

#[derive(Debug, Args)]
pub(crate) struct SandboxArgs {
    /// Start from this inventory instead of the last one that this machine applied.
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) from: Option<PathBuf>,
    /// Load a copy of the newest backup first.
    #[arg(long, global = true)]
    pub(crate) with_backup: bool,
    /// The Debian release of the containers.
    #[arg(long, global = true, value_name = "RELEASE", default_value = "trixie", value_parser = ["trixie", "bookworm"])]
    pub(crate) os: String,
    /// Also download packages from this line of sources.list; can be repeated.
    #[arg(long, global = true, value_name = "LINE")]
    pub(crate) apt_source: Vec<String>,
}
