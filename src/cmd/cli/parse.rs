//! Parsing of the command line, including the checks that clap cannot express.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _};

use super::Cli;
use super::help::with_grouped_commands;

/// The global flags that `completions` rejects: it reads no files and has one output format.
const REJECTED_BY_COMPLETIONS: [&str; 9] =
    ["file", "templates", "playbooks", "identity", "color", "json", "verbose", "quiet", "debug"];

impl Cli {
    /// Parses the arguments, and rejects global flags that do not apply to the command.
    pub fn read(arguments: impl IntoIterator<Item = OsString>) -> Result<Self, clap::Error> {
        let mut command = with_grouped_commands(Self::command());
        let arguments: Vec<OsString> = arguments.into_iter().collect();
        let matches = command.try_get_matches_from_mut(&arguments);
        let matches = matches.map_err(|error| super::foreign::explain(error, &command, &arguments))?;
        let is_given =
            |matches: &ArgMatches, name: &str| matches.value_source(name) == Some(ValueSource::CommandLine);
        if let Some(("completions", subcommand)) = matches.subcommand()
            && let Some(name) = REJECTED_BY_COMPLETIONS
                .iter()
                .find(|name| is_given(subcommand, name) || is_given(&matches, name))
        {
            let message = format!("`completions` prints a script, so it does not accept --{name}");
            return Err(command.error(ErrorKind::ArgumentConflict, message));
        }
        Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
    }
}

/// Returns true if the arguments request JSON output. This is used when clap cannot parse them.
pub fn is_json_requested(arguments: &[OsString]) -> bool {
    let false_values = ["", "0", "n", "no", "f", "false", "off"];
    let variable = std::env::var("HACLUSTER_JSON").unwrap_or_default().to_lowercase();
    let mut flags = arguments.iter().take_while(|argument| *argument != "--");
    flags.any(|argument| argument == "--json") || !false_values.contains(&&*variable)
}
