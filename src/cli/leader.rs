//! Owns the words about members of PostgreSQL: `switchover`, `restart`, `reinit`, `maintenance`.
//! Must not know how that is done.

use clap::{Args, Subcommand};

/// Make a replica the PostgreSQL primary.
///
/// Writes stop for about 1 s. Asks for confirmation on a terminal; without one, it proceeds.
#[derive(Debug, Args)]
pub struct SwitchoverArgs {
    /// The new primary [default: the best replica].
    #[arg(value_name = "NODE")]
    pub to: Option<String>,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long, visible_alias = "force")]
    pub auto_approve: bool,
}

/// Restart PostgreSQL of one member, such as after an update of an extension.
///
/// Whoever is connected there has to connect again.
#[derive(Debug, Args)]
pub struct RestartArgs {
    #[arg(value_name = "NODE")]
    pub name: String,
}

/// Delete a replica's data and copy it again from the primary.
///
/// Use this for a replica that can no longer catch up. Asks for confirmation on a terminal; without
/// one, it proceeds.
#[derive(Debug, Args)]
pub struct ReinitArgs {
    /// The replica to reinitialize.
    #[arg(value_name = "NODE")]
    pub name: String,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long, visible_alias = "force")]
    pub auto_approve: bool,
}

/// Stop failovers for a while, or allow them again.
///
/// While it is on, PostgreSQL may be stopped by hand, and nobody takes over.
#[derive(Debug, Clone, Copy, Subcommand)]
pub enum MaintenanceCommand {
    /// Nobody takes over until you say so.
    On {
        /// Allow failovers again by itself after so many minutes, in case you forget.
        #[arg(long = "for", value_name = "MINUTES", value_parser = clap::value_parser!(u32).range(1..=10_080))]
        minutes: Option<u32>,
    },
    /// Allow failovers again.
    Off,
}
