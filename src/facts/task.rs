//! The work of one job of a probe, as a Perl expression over the functions in `probe/*.pl`.

use std::fmt;

/// The number of seconds that a section of a probe may take before it counts as unreadable.
pub(crate) const SECTION_SECONDS: u32 = 10;
/// The deadline of a job whose commands have their own time limits.
pub(crate) const LONG_SECONDS: u32 = 50;

/// An expression that prints the job's output, and whose value is an exit status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task(String);

/// A named section of a probe's output, and the job that produces it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeSection {
    pub name: String,
    pub seconds: u32,
    pub task: Task,
}

impl Task {
    pub(crate) fn call<T: AsRef<str>>(function: &str, arguments: impl IntoIterator<Item = T>) -> Self {
        let literals: Vec<String> = arguments.into_iter().map(|text| perl_literal(text.as_ref())).collect();
        Self(format!("{function}({})", literals.join(", ")))
    }

    /// Runs a shell command. A single program with literal arguments starts without a shell.
    pub(crate) fn shell(command: &str) -> Self {
        match literal_words(command) {
            Some(words) if words == ["true"] => Self("0".to_owned()),
            Some(words) if words == ["false"] => Self("1".to_owned()),
            Some(words) => Self::call("execute", words),
            None => Self::call("execute", ["sh", "-c", command]),
        }
    }

    /// Returns the programs that the tasks in a probe's text start without a shell.
    pub(super) fn programs_in(text: &str) -> impl Iterator<Item = &str> {
        text.split("execute('").skip(1).filter_map(|rest| rest.split('\'').next())
    }

    pub(crate) fn print_line(text: &str) -> Self {
        Self(format!("(print({}, \"\\n\") ? 0 : 1)", perl_literal(text)))
    }

    /// Succeeds if one of Perl's file tests, such as `-d`, is true for `path`.
    pub(crate) fn file_test(operator: &'static str, path: &str) -> Self {
        Self(format!("({operator}({}) ? 0 : 1)", perl_literal(path)))
    }

    /// Runs `next` if this task succeeds.
    pub(crate) fn and(&self, next: &Self) -> Self {
        Self(format!("({self} || {next})"))
    }

    /// Runs `next` if this task fails.
    pub(crate) fn or(&self, next: &Self) -> Self {
        Self(format!("({self} && {next})"))
    }

    /// Runs `next` whatever the status of this task.
    pub(crate) fn then(&self, next: &Self) -> Self {
        Self(format!("do {{ {self}; {next} }}"))
    }

    pub(crate) fn negated(&self) -> Self {
        Self(format!("({self} ? 0 : 1)"))
    }

    pub(crate) fn without_output(&self) -> Self {
        Self(format!("silently(sub {{ {self} }})"))
    }

    pub(crate) fn with_error_output(&self) -> Self {
        Self("open STDERR, '>&', \\*STDOUT".to_owned()).then(self)
    }

    pub(crate) fn with_input(&self, text: &str) -> Self {
        Self::call("set_input", [text]).then(self)
    }

    pub(crate) fn with_variable(&self, name: &'static str, value: &str) -> Self {
        Self(format!("$ENV{{{name}}} = {}", perl_literal(value))).then(self)
    }

    pub(crate) fn as_user(&self, user: &str) -> Self {
        Self::call("switch_user", [user]).and(self)
    }

    /// Fails without running this task unless every mount is read-only.
    pub(crate) fn only_if_read_only(&self) -> Self {
        Self(format!("(is_read_only() ? {self} : 1)"))
    }

    /// Returns a section for a task whose commands have their own time limits.
    pub(crate) fn into_section(self, name: impl Into<String>) -> ProbeSection {
        ProbeSection { name: name.into(), seconds: LONG_SECONDS, task: self }
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns the words of a command in which a shell would only remove single quotes.
fn literal_words(command: &str) -> Option<Vec<String>> {
    let command = command.trim_matches([' ', '\n']);
    let (mut characters, mut is_quoted) = (command.chars(), false);
    while let Some(character) = characters.next() {
        match character {
            '\'' => is_quoted = !is_quoted,
            _ if is_quoted || character.is_ascii_alphanumeric() || " -_./:=@%+,".contains(character) => {}
            '\\' if characters.next() == Some('\'') => {}
            _ => return None,
        }
    }
    let words = shlex::split(command)?;
    // These programs behave differently from the shell's built-ins of the same name.
    let needs_shell =
        |first: &str| first.contains('=') || ["echo", "kill", "printf", "test"].contains(&first);
    (!needs_shell(words.first()?)).then_some(words)
}

/// Quotes `text` as a Perl string expression. Perl drops a carriage return that precedes a literal newline, and the
/// line `__END__` would end the probe.
pub(super) fn perl_literal(text: &str) -> String {
    let quoted = text.replace('\\', r"\\").replace('\'', r"\'").replace("__END__", "__'.'END__");
    format!("'{}'", quoted.replace('\r', r#"'."\r".'"#))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_literal_commands_start_without_a_shell() {
        assert_eq!(
            literal_words("grep -e 'it'\\''s $a\\\\' '' b\n").unwrap(),
            ["grep", "-e", r"it's $a\\", "", "b"]
        );
        for command in [
            "",
            "a | b",
            "a\nb",
            "a $b",
            "a *",
            "a \"b\"",
            "A=1 b",
            "! a",
            "a ~",
            "a 'b",
            "echo -e a",
            "a #b",
        ] {
            assert_eq!(literal_words(command), None, "{command}");
        }
    }
}
