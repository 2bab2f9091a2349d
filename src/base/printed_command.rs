//! The `hacluster` commands in messages, which act on the inventory that the user selected.

use std::fmt;
use std::sync::OnceLock;

use super::shell::quote;

static INVENTORY_OPTION: OnceLock<String> = OnceLock::new();

/// The start of every printed command: the program's name, with `--file` if the user passed that option.
#[derive(Debug, Clone, Copy)]
pub struct Invocation;

/// Write a command in a message as `{HACLUSTER} apply`.
pub const HACLUSTER: Invocation = Invocation;

impl Invocation {
    /// Must be called before any message is built.
    pub fn select_inventory(file: &str) {
        INVENTORY_OPTION.get_or_init(|| format!("--file {}", quote(file)));
    }
}

impl fmt::Display for Invocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("hacluster")?;
        INVENTORY_OPTION.get().map_or(Ok(()), |option| write!(f, " {option}"))
    }
}

/// Formats a message whose only argument is [`HACLUSTER`], as a `&'static str`.
macro_rules! static_message {
    ($text:literal) => {{
        static TEXT: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| format!($text));
        TEXT.as_str()
    }};
}
pub(crate) use static_message;

/// Completes the commands in text that may come from a playbook or a node, which cannot know the selected inventory.
pub fn complete_commands(text: &str) -> String {
    INVENTORY_OPTION.get().map_or_else(|| text.to_owned(), |option| insert_option(text, option))
}

/// The texts that precede a command: an opening quote, the indentation of a line, or a shell operator.
const COMMAND_STARTS: [&str; 4] = ["`", "\n  ", "&& ", "| "];
const PROGRAM: &str = "hacluster ";

/// Inserts `option` into each command in `text` that does not name an inventory itself.
fn insert_option(text: &str, option: &str) -> String {
    let mut parts = text.split(PROGRAM);
    let mut completed = parts.next().unwrap_or_default().to_owned();
    for rest in parts {
        let is_command = COMMAND_STARTS.iter().any(|start| completed.ends_with(start));
        let mut arguments =
            rest.split(['`', '\n']).next().unwrap_or_default().split(' ').take_while(|word| *word != "--");
        completed += PROGRAM;
        if is_command && !arguments.any(|word| ["--file", "-f"].contains(&word)) {
            completed.extend([option, " "]);
        }
        completed += rest;
    }
    completed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_without_an_inventory_are_completed() {
        for (text, expected) in [
            ("hacluster failed; run `hacluster apply`", "hacluster failed; run `hacluster -f b apply`"),
            ("run `hacluster --file c apply`", "run `hacluster --file c apply`"),
            ("`hacluster plan` or `tail -f log`", "`hacluster -f b plan` or `tail -f log`"),
            (
                "run:\n  hacluster ssh n1 -- cat >a && hacluster psql -- -f a",
                "run:\n  hacluster -f b ssh n1 -- cat >a && hacluster -f b psql -- -f a",
            ),
        ] {
            assert_eq!(insert_option(text, "-f b"), expected);
        }
    }
}
