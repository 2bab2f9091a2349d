//! The arguments and help text of `undo`.

use clap::{ArgGroup, Args};

use crate::component::pgbackrest::{Target, TargetTime};

/// Reverse one transaction, and keep all later writes.
///
/// A temporary instance replays the WAL to read the rows that the transaction changed. One new transaction then
/// restores them while the cluster keeps serving. Triggers do not fire, and that transaction can be undone too.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("action").required(true).args(["xid", "list"])))]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct UndoArgs {
    /// The ID of the transaction, as --list shows it.
    #[arg(value_parser = parse_xid)]
    pub(crate) xid: Option<u32>,
    /// List recent large transactions, newest first.
    #[arg(long)]
    pub(crate) list: bool,
    /// List the transactions since this time.
    #[arg(long, value_name = "TIME", default_value = "1 hour ago", conflicts_with = "xid")]
    pub(crate) since: TargetTime,
    /// List only the transactions until this time.
    #[arg(long, value_name = "TIME", conflicts_with = "xid")]
    pub(crate) until: Option<TargetTime>,
    /// List only the changes to this table.
    #[arg(long, conflicts_with = "xid")]
    pub(crate) table: Option<String>,
    /// List the transactions that changed at least this many rows.
    #[arg(long, value_name = "NUMBER", default_value_t = 100, conflicts_with = "xid")]
    pub(crate) min_rows: u64,
    /// Leave the rows that have changed since as they are, and reverse the others.
    #[arg(long, conflicts_with = "list")]
    pub(crate) skip_conflicts: bool,
    /// Print a script for psql instead of changing anything.
    #[arg(long, conflicts_with = "list")]
    pub(crate) sql: bool,
    /// Read the WAL on this node. The default is the node of the base copy, or a replica.
    #[arg(long, value_name = "NODE")]
    pub(crate) on: Option<String>,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long, conflicts_with_all = ["list", "sql"])]
    pub(crate) auto_approve: bool,
}

/// Accepts the forms that `restore` accepts, with or without `xid:`.
fn parse_xid(text: &str) -> Result<u32, &'static str> {
    match format!("xid:{}", text.trim_start_matches("xid:")).parse() {
        Ok(Target::Xid(xid)) => Ok(xid),
        _ => Err("write the number that `undo --list` shows"),
    }
}
