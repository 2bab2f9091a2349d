//! The arguments and help text of `status`.

use clap::Args;

/// Show cluster health, leaders, quorum and pending restarts.
///
/// Exit codes: 0 healthy, 2 unhealthy, 4 a node is unreachable.
#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// Print connection strings for the declared databases instead.
    ///
    /// Does not connect to any node. The `output` command covers all services and users.
    #[arg(long)]
    pub(crate) dsn: bool,
    /// Repeat the report at this interval until interrupted [default: 2s].
    ///
    /// A number without a unit means seconds. With --json, prints one object per report.
    #[arg(long, value_name = "INTERVAL", num_args = 0..=1, default_missing_value = "2s")]
    #[arg(conflicts_with = "dsn")]
    #[arg(value_parser = |text: &str| crate::base::duration::SECONDS.parse_flag(text, 1..=3600))]
    pub(crate) watch: Option<u32>,
}
