//! The arguments and help text of `switchover`, `restart`, `reinit` and `maintenance`.

use clap::{Args, Subcommand};

use crate::base::duration::MINUTES;

/// Make a replica the PostgreSQL primary.
///
/// Writes stop for about 1 s. Asks for confirmation on a terminal; without one, it proceeds.
#[derive(Debug, Args)]
pub(crate) struct SwitchoverArgs {
    /// The new primary [default: the best replica].
    #[arg(value_name = "NODE")]
    pub(crate) to: Option<String>,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long, visible_alias = "force")]
    pub(crate) auto_approve: bool,
}

/// Restart PostgreSQL on one node.
///
/// Use this after updating an extension, for example. Clients of that node must reconnect.
#[derive(Debug, Args)]
pub(crate) struct RestartArgs {
    /// The node on which to restart PostgreSQL.
    #[arg(value_name = "NODE")]
    pub(crate) name: String,
}

/// Delete a replica's data and copy it again from another member.
///
/// Use this for a replica that can no longer catch up. Asks for confirmation on a terminal; without
/// one, it proceeds.
#[derive(Debug, Args)]
pub(crate) struct ReinitArgs {
    /// The replica to reinitialize.
    #[arg(value_name = "NODE")]
    pub(crate) name: String,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long, visible_alias = "force")]
    pub(crate) auto_approve: bool,
}

/// Pause or resume automatic failover.
///
/// In maintenance mode you can stop PostgreSQL manually without causing a failover.
#[derive(Debug, Clone, Copy, Subcommand)]
pub(crate) enum MaintenanceCommand {
    /// Pause automatic failover.
    On {
        /// Resume automatic failover after this long, such as 30m or 2h.
        ///
        /// A number without a unit means minutes. The maximum is 7d.
        #[arg(long = "for", value_name = "DURATION")]
        #[arg(value_parser = |text: &str| MINUTES.parse_flag(text, 1..=10_080))]
        minutes: Option<u32>,
    },
    /// Resume automatic failover.
    Off,
}
