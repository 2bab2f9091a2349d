//! Arguments of `lock`.

use clap::Subcommand;

/// Inspect the locks that runs hold on the nodes.
///
/// A lock never needs to be released manually. It is released when its run ends, or 30 s after the
/// machine that started the run becomes unreachable.
#[derive(Debug, Subcommand)]
pub enum LockCommand {
    /// Show each node's lock holder and steps left by interrupted runs.
    Status,
}
