//! The options that several commands share: the user's files, the output, the selection and permissions.

use std::path::PathBuf;

use clap::builder::BoolishValueParser;
use clap::{ArgAction, Args, ValueEnum};

/// Flags that select resources. Each takes a comma-separated list and can be repeated.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Selection")]
pub(crate) struct SelectArgs {
    /// Select only these resources and their dependencies.
    ///
    /// PATTERN is a resource id as shown by `plan`, KIND:NAME, PLAYBOOK or PLAYBOOK/STEP, and may
    /// contain the wildcards * and ?. Separate several patterns with commas, or repeat the flag.
    #[arg(long, value_name = "PATTERN", env = "HACLUSTER_TARGET", hide_env_values = true)]
    #[arg(value_delimiter = ',')]
    pub(crate) target: Vec<String>,
    /// Skip these resources and everything that depends on them.
    ///
    /// PATTERN has the same form as for --target.
    #[arg(long, value_name = "PATTERN", env = "HACLUSTER_EXCLUDE", hide_env_values = true)]
    #[arg(value_delimiter = ',')]
    pub(crate) exclude: Vec<String>,
    /// Select only these nodes: a name, a pattern, or @ROLE.
    #[arg(long, value_name = "NODE", env = "HACLUSTER_ON", hide_env_values = true)]
    #[arg(value_delimiter = ',')]
    pub(crate) on: Vec<String>,
}

/// Changes that require explicit permission. A saved plan records these flags.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct AllowArgs {
    /// Also delete the data of orphaned resources, and run steps that lose or abandon data.
    ///
    /// The plan lists that data. A deletion cannot be undone.
    #[arg(long)]
    pub(crate) allow_destroy: bool,
    /// Take over an unmanaged file or PostgreSQL role.
    ///
    /// With a path, hacluster overwrites and manages the existing file; `all` does so for every such
    /// file. With a role, it revokes the privileges that the inventory does not declare.
    #[arg(long, value_name = "PATH|ROLE")]
    pub(crate) adopt: Vec<String>,
}

/// Options that every command accepts.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
#[expect(clippy::struct_excessive_bools, reason = "each field is a flag")]
pub(crate) struct Globals {
    /// Read the inventory from this file.
    #[arg(short, long, global = true, value_name = "FILE", env = "HACLUSTER_FILE", hide_env_values = true)]
    #[arg(default_value = "cluster.toml")]
    pub(crate) file: PathBuf,

    /// Load custom templates from this directory.
    ///
    /// A file overrides the built-in template of the same name [default: templates/ next to the
    /// inventory].
    #[arg(long, global = true, value_name = "DIR", env = "HACLUSTER_TEMPLATES", hide_env_values = true)]
    pub(crate) templates: Option<PathBuf>,

    /// Load custom playbooks from this directory.
    ///
    /// A copy of a built-in playbook overrides the original [default: playbooks/ next to the
    /// inventory].
    #[arg(long, global = true, value_name = "DIR", env = "HACLUSTER_PLAYBOOKS", hide_env_values = true)]
    pub(crate) playbooks: Option<PathBuf>,

    /// Decrypt secrets.age with this private key.
    ///
    /// The file is an age key file or an OpenSSH ed25519 key [default: hacluster/age.txt in your
    /// configuration directory, then `~/.ssh/id_ed25519`].
    #[arg(long, global = true, value_name = "FILE", env = "HACLUSTER_AGE_KEY_FILE", hide_env_values = true)]
    pub(crate) identity: Option<PathBuf>,

    /// Choose when to use color.
    ///
    /// `auto` respects `NO_COLOR` and `CLICOLOR_FORCE`.
    #[arg(long, global = true, value_name = "WHEN", env = "HACLUSTER_COLOR", hide_env_values = true)]
    #[arg(default_value = "auto")]
    pub(crate) color: Color,

    /// Print versioned JSON lines instead of text.
    #[arg(long, global = true, env = "HACLUSTER_JSON", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue)]
    pub(crate) json: bool,

    /// Show new files in full, and each step with its output.
    #[arg(short, long, global = true, env = "HACLUSTER_VERBOSE", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue, conflicts_with = "quiet")]
    pub(crate) verbose: bool,

    /// Suppress progress, notes and success messages.
    ///
    /// Nothing is printed if there is nothing to report. Requested output, such as a graph or a
    /// template, is still printed.
    #[arg(short, long, global = true, env = "HACLUSTER_QUIET", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue)]
    pub(crate) quiet: bool,

    /// Log connections, probes, steps and locks to standard error.
    ///
    /// The log contains no secrets, scripts or file contents.
    #[arg(long, global = true, env = "HACLUSTER_DEBUG", hide_env_values = true)]
    #[arg(value_parser = BoolishValueParser::new(), action = ArgAction::SetTrue)]
    pub(crate) debug: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Color {
    Auto,
    Always,
    Never,
}

impl Color {
    /// Returns whether color is forced on or off, or `None` to use it only on a terminal. See
    /// <https://no-color.org> and <https://bixense.com/clicolors/>.
    pub(crate) fn decide(self, variable: impl Fn(&str) -> Option<String>) -> Option<bool> {
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        match self {
            Self::Always => Some(true),
            Self::Never => Some(false),
            Self::Auto if set("NO_COLOR").is_some() => Some(false),
            Self::Auto => set("CLICOLOR_FORCE").filter(|value| value != "0").map(|_| true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn color_follows_the_flag_and_the_environment() {
        let decide = |color: Color, set: &[(&str, &str)]| {
            color.decide(|name| set.iter().find(|(n, _)| *n == name).map(|(_, v)| (*v).to_owned()))
        };
        assert_eq!(decide(Color::Auto, &[]), None);
        assert_eq!(decide(Color::Auto, &[("NO_COLOR", ""), ("CLICOLOR_FORCE", "0")]), None);
        assert_eq!(decide(Color::Auto, &[("NO_COLOR", "1"), ("CLICOLOR_FORCE", "1")]), Some(false));
        assert_eq!(decide(Color::Auto, &[("CLICOLOR_FORCE", "1")]), Some(true));
        assert_eq!(decide(Color::Always, &[("NO_COLOR", "1")]), Some(true));
    }
}
