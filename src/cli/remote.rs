//! Arguments of `exec` and `ssh`.

use clap::Args;

use crate::duration::SECONDS;

/// Run a command as root on all nodes in parallel.
///
/// A single argument is run by a shell, as in `exec "df -h / | tail -n1"`. Several arguments are run as
/// a program and its arguments. Exits with 1 if the command fails on any node.
#[derive(Debug, Args)]
pub struct ExecArgs {
    /// Run only on these nodes: a name, a pattern, or @ROLE.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub on: Vec<String>,
    /// Run the command in this application's container.
    ///
    /// Without --on, the command runs once, on the first reachable node of the application.
    #[arg(long, value_name = "NAME")]
    pub app: Option<String>,
    /// Time out after this long on each node, such as 30s or 5m.
    ///
    /// A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "10m")]
    #[arg(value_parser = |text: &str| SECONDS.parse_flag(text, 0..=u32::MAX))]
    pub timeout: u32,
    /// The command to run.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    pub command: Vec<String>,
}

/// Open an SSH session on a node.
///
/// Runs `ssh` with the node's address, port, user, key and jump hosts from the inventory.
#[derive(Debug, Args)]
pub struct SshArgs {
    /// The name of the node, or `leader` for the PostgreSQL primary.
    pub node: String,
    /// A command to run instead of a login shell.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub command: Vec<String>,
}
