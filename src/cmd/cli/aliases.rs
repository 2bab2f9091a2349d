//! Translation of alternative spellings, before the command line is parsed.
//!
//! Deprecated flags, subcommands and keywords are replaced with a warning. A Terraform-style flag such
//! as `-out=x` silently gets its second dash; clap would otherwise read it as `-o ut=x`.

use std::ffi::OsString;

use clap::{Arg, Command, CommandFactory as _};

use super::Cli;
use crate::inventory::alias::{Aliases, Scope, deprecation_message};

/// Rewrites `arguments` to the current spellings, and returns a warning for each deprecated word.
pub fn upgrade_arguments(arguments: &mut [OsString], aliases: &Aliases) -> Vec<String> {
    let is_deprecated = |word: &str| {
        aliases.in_scope(Scope::Argument).any(|alias| alias.old.rsplit(' ').next() == Some(word))
    };
    let may_change = |word: &str| is_deprecated(word) || single_dash_name(word).is_some();
    if !arguments.iter().filter_map(|word| word.to_str()?.split('=').next()).any(may_change) {
        return Vec::new();
    }
    let mut root = Cli::command();
    root.build();
    let mut walk = Walk {
        root: &root,
        command: &root,
        path: String::new(),
        positionals: 0,
        aliases,
        warnings: Vec::new(),
    };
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

/// Returns `out` for `-out` and `-out=x`, and `None` for `-o`, `--out` and positional arguments.
fn single_dash_name(word: &str) -> Option<&str> {
    let name = word.strip_prefix('-')?.split('=').next()?;
    (name.len() > 1 && !name.starts_with('-')).then_some(name)
}

/// Returns true if `command` or any command below it has the flag `--name`.
///
/// Flags of other commands count, so that clap reports the whole flag as unexpected instead of only the
/// flag's first letter.
fn has_long_flag(command: &Command, name: &str) -> bool {
    let mut flags = command.get_arguments().filter_map(Arg::get_long_and_visible_aliases);
    flags.any(|names| names.contains(&name))
        || command.get_subcommands().any(|subcommand| has_long_flag(subcommand, name))
}

/// The role of the next word on the command line, such as a flag's value or a subcommand.
enum Next {
    Word,
    OptionValue,
    /// The remaining words are data, such as the command of `exec`.
    End,
}

struct Walk<'a> {
    root: &'a Command,
    command: &'a Command,
    /// The subcommands that have been read so far, each followed by a space.
    path: String,
    positionals: usize,
    aliases: &'a Aliases,
    warnings: Vec<String>,
}

impl Walk<'_> {
    fn visit(&mut self, word: &mut OsString) -> Next {
        let mut text = word.to_string_lossy().into_owned();
        if text == "--" {
            return Next::End;
        }
        let is_deprecated =
            |name| self.aliases.replacement(Scope::Argument, &format!("{}--{name}", self.path)).is_some();
        if single_dash_name(&text).is_some_and(|name| has_long_flag(self.root, name) || is_deprecated(name)) {
            text.insert(0, '-');
            // Add the dash to the original argument instead of using `text`, because the flag's value may
            // be a path that is not UTF-8.
            let mut long_flag = OsString::from("-");
            long_flag.push(word.as_os_str());
            *word = long_flag;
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
            (Scope::Argument, "node evacuate", "drain"),
            (Scope::Argument, "drill blackout", "power-cut"),
            (Scope::Argument, "--silent", "--quiet"),
        ]);
        upgraded_with(line, &aliases)
    }

    fn upgraded_with(line: &str, aliases: &Aliases) -> (String, usize) {
        let mut arguments: Vec<OsString> = format!("hacluster {line}").split(' ').map(Into::into).collect();
        let warnings = upgrade_arguments(&mut arguments, aliases);
        assert!(Cli::read(arguments.clone()).is_ok(), "{arguments:?}");
        (arguments[1..].join(" ".as_ref()).into_string().unwrap(), warnings.len())
    }

    #[test]
    fn flags_subcommands_and_keywords_are_replaced() {
        for (old, new, warnings) in [
            ("-qf a.toml drift-check --tell=mail", "-qf a.toml drift-check --notify=mail", 1),
            ("machine evacuate node1 --silent", "node drain node1 --quiet", 3),
            ("drill blackout", "drill power-cut", 1),
        ] {
            assert_eq!(upgraded(old), (new.to_owned(), warnings));
        }
    }

    #[test]
    fn released_spellings_still_parse() {
        for (old, new, warnings) in [
            ("restore latest --beside --of=timescaledb", "restore latest --clone --component=timescaledb", 2),
            ("node hand-over node1", "node drain node1", 1),
            ("drill isolate-in-turn", "drill isolate-sequentially", 1),
            ("exec --limit 5 ls --limit", "exec --timeout 5 ls --limit", 1),
        ] {
            assert_eq!(upgraded_with(old, Aliases::built_in()), (new.to_owned(), warnings));
        }
    }

    #[test]
    fn terraform_style_flags_get_a_second_dash() {
        for (old, new) in [
            ("plan -out=x -target=etcd", "plan --out=x --target=etcd"),
            ("plan -out x -detailed-exitcode", "plan --out x --detailed-exitcode"),
            ("apply -auto-approve -json", "apply --auto-approve --json"),
            ("switchover -force", "switchover --force"),
        ] {
            assert_eq!(upgraded(old), (new.to_owned(), 0));
        }
    }

    #[test]
    fn short_flags_are_left_alone() {
        for line in
            ["plan -oplan.json", "-qf a.toml plan -o=x", "exec find / -name x", "ssh node1 ip -json a"]
        {
            assert_eq!(upgraded(line), (line.to_owned(), 0));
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
