//! Owns the words about members of PostgreSQL: `switchover`, `restart`, `reinit`, `maintenance`.
//! Must not know how that is done.

use clap::{Args, Subcommand};

/// Let another member lead PostgreSQL.
///
/// Nobody can write for about 1 s. Without a name the best standby leads.
#[derive(Debug, Args)]
pub struct SwitchoverArgs {
    /// Who leads afterwards.
    #[arg(value_name = "NODE")]
    pub to: Option<String>,
}

/// Restart PostgreSQL of one member, such as after an update of an extension.
///
/// Whoever is connected there has to connect again.
#[derive(Debug, Args)]
pub struct RestartArgs {
    #[arg(value_name = "NODE")]
    pub name: String,
}

/// Copy the data of a standby anew from the leader.
///
/// For a standby that cannot follow any more. What it has is removed first.
#[derive(Debug, Args)]
pub struct ReinitArgs {
    #[arg(value_name = "NODE")]
    pub name: String,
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
