//! Arguments of `alerts`.

use clap::{ArgGroup, Args, Subcommand};

use crate::duration;

/// The longest silence: a year.
const MAX_SILENCE_MINUTES: u32 = 366 * 24 * 60;

/// List, test and silence the alerts of the cluster.
///
/// Requires `[monitoring]`. Without a subcommand, lists the firing alerts and the silences, and exits with 2 if
/// an alert is firing that is not silenced.
#[derive(Debug, Args)]
pub struct AlertsArgs {
    #[command(subcommand)]
    pub command: Option<AlertsCommand>,
}

#[derive(Debug, Subcommand)]
pub enum AlertsCommand {
    /// Send a test notification from each monitoring node.
    ///
    /// Reports whether each receiver accepted the notification, and exits with 2 if one did not.
    Test,
    Silence(SilenceArgs),
    /// End a silence.
    Unsilence {
        /// The ID of the silence, as `hacluster alerts` prints it.
        #[arg(value_name = "ID")]
        id: String,
    },
}

/// Stop the notifications of an alert or a node for a time.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("scope").required(true).multiple(true).args(["alert", "node"])))]
pub struct SilenceArgs {
    /// The name of the alert, such as `DiskAlmostFull`.
    #[arg(value_name = "ALERT")]
    pub alert: Option<String>,
    /// Silence only the alerts of this node.
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,
    /// How long the silence lasts, such as 30m or 2d.
    #[arg(long = "for", value_name = "DURATION", default_value = "2h")]
    #[arg(value_parser = |text: &str| duration::MINUTES.parse_flag(text, 1..=MAX_SILENCE_MINUTES))]
    pub minutes: u32,
    /// The reason, for your colleagues.
    #[arg(long, value_name = "TEXT", default_value = "hacluster alerts silence")]
    pub comment: String,
}
