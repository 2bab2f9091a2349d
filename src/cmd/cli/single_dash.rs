//! Gives a Terraform-style flag such as `-out=x` its second dash. clap would otherwise read it as `-o ut=x`.
//! Also reads `logs -f` as other tools do.

use std::ffi::OsString;
use std::path::Path;

use clap::{Arg, Command, CommandFactory as _};

use super::Cli;

pub fn add_second_dashes(arguments: &mut [OsString]) {
    if arguments.iter().all(|word| word != "-f" && single_dash_name(&word.to_string_lossy()).is_none()) {
        return;
    }
    let mut root = Cli::command();
    root.build();
    let mut walk = Walk { root: &root, command: &root, positionals: 0 };
    let mut words = arguments.iter_mut().skip(1).peekable();
    while let Some(word) = words.next() {
        if word == "-f" && walk.command.get_arguments().any(|option| option.get_long() == Some("follow")) {
            let next = words.peek().map(|next| Path::new(&**next));
            if !next
                .is_some_and(|file| file.extension().is_some_and(|ending| ending == "toml") || file.is_file())
            {
                *word = "--follow".into();
            }
        }
        match walk.visit(word) {
            Next::Word => {}
            Next::OptionValue => drop(words.next()),
            Next::End => break,
        }
    }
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
    positionals: usize,
}

impl Walk<'_> {
    fn visit(&mut self, word: &mut OsString) -> Next {
        let mut text = word.to_string_lossy().into_owned();
        if text == "--" {
            return Next::End;
        }
        if single_dash_name(&text).is_some_and(|name| has_long_flag(self.root, name)) {
            text.insert(0, '-');
            // Add the dash to the original argument instead of using `text`, because the flag's value may
            // be a path that is not UTF-8.
            let mut long_flag = OsString::from("-");
            long_flag.push(word.as_os_str());
            *word = long_flag;
        }
        if text.starts_with('-') {
            return if self.expects_value(&text) { Next::OptionValue } else { Next::Word };
        }
        if let Some(subcommand) = self.command.find_subcommand(&text) {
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

    fn upgraded(line: &str) -> String {
        let mut arguments: Vec<OsString> = format!("hacluster {line}").split(' ').map(Into::into).collect();
        add_second_dashes(&mut arguments);
        assert!(Cli::read(arguments.clone()).is_ok(), "{arguments:?}");
        arguments[1..].join(" ".as_ref()).into_string().unwrap()
    }

    #[test]
    fn terraform_style_flags_get_a_second_dash() {
        for (old, new) in [
            ("plan -out=x -target=etcd", "plan --out=x --target=etcd"),
            ("plan -out x -detailed-exitcode", "plan --out x --detailed-exitcode"),
            ("apply -auto-approve -json", "apply --auto-approve --json"),
            ("switchover -force", "switchover --force"),
        ] {
            assert_eq!(upgraded(old), new);
        }
    }

    #[test]
    fn short_flags_are_left_alone() {
        for line in
            ["plan -oplan.json", "-qf a.toml plan -o=x", "exec find / -name x", "ssh node1 ip -json a"]
        {
            assert_eq!(upgraded(line), line);
        }
    }

    #[test]
    fn values_and_remote_commands_are_left_alone() {
        for line in ["exec npm -json", "ssh node1 npm -json", "exec -- -json"] {
            assert_eq!(upgraded(line), line);
        }
    }
}
