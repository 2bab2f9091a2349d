//! Leads from the commands and options of Kamal, kubectl, patronictl and Terraform to those of hacluster.

use std::ffi::OsString;

use clap::Command;
use clap::error::{ContextKind, ErrorKind};

const HINTS: &str = include_str!("foreign_commands.tsv");
const APPROVALS: [&str; 4] = ["-y", "--yes", "--auto-approve", "--force"];

/// Replaces clap's guess by similarity if the rejected word is known from another tool.
pub(super) fn explain(error: clap::Error, root: &Command, arguments: &[OsString]) -> clap::Error {
    let rejected = match error.kind() {
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand),
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        _ => None,
    };
    let Some(word) = rejected.map(ToString::to_string) else { return error };
    let (mut command, mut path) = (root, Vec::new());
    for argument in arguments.iter().skip(1) {
        if let Some(below) = command.find_subcommand(argument) {
            command = below;
            path.push(below.get_name());
        }
    }
    let needs_name = command.get_arguments().any(|option| option.get_long() == Some("confirm"));
    let hint = if needs_name && APPROVALS.contains(&&*word) {
        Some("to skip the question, pass the name of the cluster: --confirm NAME".to_owned())
    } else {
        hint(&path.join(" "), &word)
    };
    let Some(hint) = hint else { return error };
    let what = if word.starts_with('-') { "option" } else { "command" };
    clap::Error::raw(error.kind(), format!("unknown {what} '{word}'\n\n  tip: {hint}\n")).with_cmd(root)
}

fn hint(command: &str, word: &str) -> Option<String> {
    let hint = HINTS.lines().find_map(|row| {
        let (scope, (words, hint)) =
            row.split_once('\t').and_then(|(scope, rest)| Some((scope, rest.split_once('\t')?)))?;
        ([command, "*"].contains(&scope) && words.split(' ').any(|known| known == word)).then_some(hint)
    })?;
    Some(hint.replace(" `", &[" `", "hacluster "].concat()))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::cmd::cli::{Cli, Command as Parsed, add_second_dashes};

    pub(in crate::cmd::cli) fn parse_line(line: &str) -> Result<Cli, clap::Error> {
        let parts = line.split('\'').enumerate();
        let words = parts
            .flat_map(|(at, part)| if at % 2 == 1 { vec![part] } else { part.split_whitespace().collect() });
        let mut arguments: Vec<OsString> = ["hacluster"].into_iter().chain(words).map(Into::into).collect();
        add_second_dashes(&mut arguments);
        Cli::read(arguments)
    }

    #[test]
    fn each_foreign_word_gets_its_hint_and_each_hint_is_a_command() {
        for row in HINTS.lines().skip(1) {
            let [scope, words, text] = row.split('\t').collect::<Vec<_>>()[..] else { panic!("{row}") };
            let scope = scope.replace('*', "status");
            for word in words.split(' ') {
                let error =
                    parse_line(&format!("{scope} {word} x")).err().map_or_default(|error| error.to_string());
                assert!(error.replace("hacluster ", "").contains(text), "{scope} {word}: {error}");
            }
            for command in text.split('`').skip(1).step_by(2) {
                let outcome = parse_line(command).map(drop).map_err(|error| error.kind());
                assert!(matches!(outcome, Ok(()) | Err(ErrorKind::DisplayVersion)), "{command}: {outcome:?}");
            }
        }
    }

    #[test]
    fn an_approval_leads_to_the_confirmation_by_name() {
        for line in ["restore latest -y", "destroy -auto-approve"] {
            assert!(parse_line(line).unwrap_err().to_string().contains("--confirm NAME"), "{line}");
        }
        assert!(!parse_line("deploy web").unwrap_err().to_string().contains("destroy"));
    }

    #[test]
    fn the_short_option_of_logs_follows_unless_it_names_an_inventory() {
        for (line, file, follows) in [
            ("logs -f postgres", "cluster.toml", true),
            ("logs -f a.toml", "a.toml", false),
            ("-f a logs -f", "a", true),
        ] {
            let Ok(Cli { globals, command: Parsed::Logs(args) }) = parse_line(line) else { panic!("{line}") };
            assert_eq!(
                (globals.file.to_str(), format!("{args:?}").contains("follow: true")),
                (Some(file), follows)
            );
        }
        assert!(parse_line("app logs -f web").is_ok());
    }
}
