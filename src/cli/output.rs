//! Arguments of `output`.

use clap::Args;

/// Print endpoints, connection URLs and the CA certificate.
///
/// With exactly one name, prints only that value, for use in scripts. Passwords are hidden and left out
/// of URLs, unless you pass --show-secrets or name a password itself. Does not connect to any node.
#[derive(Debug, Args)]
pub struct OutputArgs {
    /// Names of outputs, or patterns such as `postgres.*` [default: all].
    #[arg(value_name = "NAME")]
    pub names: Vec<String>,
    /// Print passwords, and include them in URLs.
    #[arg(long)]
    pub show_secrets: bool,
    /// Print variable assignments for a .env file or a shell.
    #[arg(long)]
    pub dotenv: bool,
}
