//! Flags that select part of a plan or permit destructive changes.

use clap::Args;

/// Flags that select resources. Each takes a comma-separated list and can be repeated.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Selection")]
pub struct SelectArgs {
    /// Select only these resources and their dependencies.
    ///
    /// PATTERN is a resource id as shown by `plan`, KIND:NAME, PLAYBOOK or PLAYBOOK/STEP, and may
    /// contain the wildcards * and ?. Separate several patterns with commas, or repeat the flag.
    #[arg(long, value_name = "PATTERN", env = "HACLUSTER_TARGET", hide_env_values = true)]
    #[arg(value_delimiter = ',')]
    pub target: Vec<String>,
    /// Skip these resources and everything that depends on them.
    ///
    /// PATTERN has the same form as for --target.
    #[arg(long, value_name = "PATTERN", env = "HACLUSTER_EXCLUDE", hide_env_values = true)]
    #[arg(value_delimiter = ',')]
    pub exclude: Vec<String>,
    /// Select only these nodes: a name, a pattern, or @ROLE.
    #[arg(long, value_name = "NODE", env = "HACLUSTER_ON", hide_env_values = true)]
    #[arg(value_delimiter = ',')]
    pub on: Vec<String>,
}

/// Changes that require explicit permission. A saved plan records these flags.
#[derive(Debug, Clone, Default, Args)]
pub struct AllowArgs {
    /// Also delete the data of orphaned resources, and run steps that lose or abandon data.
    ///
    /// The plan lists that data. A deletion cannot be undone.
    #[arg(long)]
    pub allow_destroy: bool,
    /// Take over an unmanaged file or PostgreSQL role.
    ///
    /// With a path, hacluster overwrites and manages the existing file; `all` does so for every such
    /// file. With a role, it revokes the privileges that the inventory does not declare.
    #[arg(long, value_name = "PATH|ROLE")]
    pub adopt: Vec<String>,
}
