//! Translation of deprecated flags, subcommands and keywords, before the command line is parsed.

use std::ffi::OsString;

use clap::{Arg, Command, CommandFactory as _};

use super::Cli;
use crate::alias::{Aliases, Scope, deprecation_message};

/// Replaces the deprecated words in `arguments`, and returns a warning for each.
pub fn upgrade_arguments(arguments: &mut [OsString], aliases: &Aliases) -> Vec<String> {
    let is_deprecated = |word: &str| {
        aliases.in_scope(Scope::Argument).any(|alias| alias.old.rsplit(' ').next() == Some(word))
    };
    if !arguments.iter().filter_map(|word| word.to_str()?.split('=').next()).any(is_deprecated) {
        return Vec::new();
    }
    let mut root = Cli::command();
    root.build();
    let mut walk =
        Walk { command: &root, path: String::new(), positionals: 0, aliases, warnings: Vec::new() };
    let mut words = arguments.iter_mut().skip(1);
    while let Some(word) = words.next() {
        match walk.visit(word) {
            Next::Word => {}
            Next::OptionValue => drop(words.next()),
            Next::End => break,
        }
    }
    walk.warnings
}

/// The role of the word that follows.
enum Next {
    Word,
    OptionValue,
    /// The remaining words are data, such as the command of `exec`.
    End,
}

struct Walk<'a> {
    command: &'a Command,
    /// The subcommands so far, each followed by a space.
    path: String,
    positionals: usize,
    aliases: &'a Aliases,
    warnings: Vec<String>,
}

impl Walk<'_> {
    fn visit(&mut self, word: &mut OsString) -> Next {
        let text = word.to_string_lossy().into_owned();
        if text == "--" {
            return Next::End;
        }
        let (old, value) =
            text.split_at(text.find('=').filter(|_| text.starts_with("--")).unwrap_or(text.len()));
        let aliases = self.aliases;
        let global = || aliases.replacement(Scope::Argument, old).filter(|_| old.starts_with("--"));
        let new = aliases.replacement(Scope::Argument, &format!("{}{old}", self.path)).or_else(global);
        if let Some(new) = new {
            self.warnings.push(deprecation_message(old, new));
            *word = format!("{new}{value}").into();
        }
        let name = new.unwrap_or(old);
        if name.starts_with('-') {
            return if value.is_empty() && self.expects_value(name) { Next::OptionValue } else { Next::Word };
        }
        if let Some(subcommand) = self.command.find_subcommand(name) {
            self.path = format!("{}{} ", self.path, subcommand.get_name());
            (self.command, self.positionals) = (subcommand, 0);
            return Next::Word;
        }
        let is_trailing =
            self.command.get_positionals().nth(self.positionals).is_some_and(Arg::is_trailing_var_arg_set);
        self.positionals += 1;
        if is_trailing { Next::End } else { Next::Word }
    }

    fn expects_value(&self, flag: &str) -> bool {
        let mut options = self.command.get_arguments().filter(|arg| arg.get_action().takes_values());
        if let Some(long) = flag.strip_prefix("--") {
            return options.any(|arg| arg.get_long() == Some(long));
        }
        // In `-qf FILE` the value is the next word, and in `-fFILE` it is attached.
        let shorts: Vec<char> = options.filter_map(Arg::get_short).collect();
        flag.find(&shorts[..]).is_some_and(|at| at + 1 == flag.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn upgraded(line: &str) -> (String, usize) {
        let aliases = Aliases::new(&[
            (Scope::Argument, "drift-check --tell", "--notify"),
            (Scope::Argument, "machine", "node"),
            (Scope::Argument, "node evacuate", "hand-over"),
            (Scope::Argument, "drill blackout", "power-cut"),
            (Scope::Argument, "--silent", "--quiet"),
        ]);
        let mut arguments: Vec<OsString> = format!("hacluster {line}").split(' ').map(Into::into).collect();
        let warnings = upgrade_arguments(&mut arguments, &aliases);
        assert!(Cli::read(arguments.clone()).is_ok(), "{arguments:?}");
        (arguments[1..].join(" ".as_ref()).into_string().unwrap(), warnings.len())
    }

    #[test]
    fn flags_subcommands_and_keywords_are_replaced() {
        for (old, new, warnings) in [
            ("-qf a.toml drift-check --tell=mail", "-qf a.toml drift-check --notify=mail", 1),
            ("machine evacuate node1 --silent", "node hand-over node1 --quiet", 3),
            ("drill blackout", "drill power-cut", 1),
        ] {
            assert_eq!(upgraded(old), (new.to_owned(), warnings));
        }
    }

    #[test]
    fn values_and_remote_commands_are_left_alone() {
        for line in
            ["-f machine validate", "exec npm --silent", "ssh machine npm --silent", "exec -- --silent"]
        {
            assert_eq!(upgraded(line), (line.to_owned(), 0));
        }
    }
}
