//! The arguments and help text of `apply`.

use std::path::PathBuf;

use clap::Args;

use crate::project::options::{AllowArgs, SelectArgs};

/// Show the plan, ask for confirmation and make the changes.
///
/// Applying is idempotent: a second run changes nothing.
///
/// With FILE, applies a plan saved by `plan --out FILE` without asking for confirmation. The plan is
/// rejected if the configuration or one of the plan's resources has changed since; changes to other
/// resources are ignored. The --allow-destroy and --adopt options are saved with the plan.
#[derive(Debug, Default, Args)]
pub(crate) struct ApplyArgs {
    /// A plan saved by `plan --out`.
    #[arg(value_name = "FILE", conflicts_with_all = ["target", "exclude", "on", "allow_destroy", "adopt"])]
    pub(crate) plan: Option<PathBuf>,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long)]
    pub(crate) auto_approve: bool,
    /// Start no new steps after a failure; running steps finish.
    #[arg(long)]
    pub(crate) fail_fast: bool,
    #[command(flatten)]
    pub(crate) allow: AllowArgs,
    /// Do not show file diffs.
    #[arg(long)]
    pub(crate) no_diff: bool,
    /// Work on at most N nodes at once [default: `limits.hosts`, or 64].
    #[arg(long, value_name = "N", env = "HACLUSTER_PARALLELISM", hide_env_values = true)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) parallelism: Option<u32>,
    #[command(flatten)]
    pub(crate) select: SelectArgs,
    /// The command that this apply is a part of, which the history lists instead of `apply`.
    #[arg(skip)]
    pub(crate) parent_command: Option<String>,
}

impl ApplyArgs {
    /// Returns the default arguments for an apply that runs as a part of `command`.
    pub(crate) fn for_command(command: impl Into<String>) -> Self {
        Self { parent_command: Some(command.into()), ..Self::default() }
    }
}
