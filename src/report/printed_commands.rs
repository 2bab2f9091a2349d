//! Completes the `hacluster` commands in a message, so that they act on the inventory that the user selected.

/// The texts that precede a command: an opening quote, the indentation of a line, or a shell operator.
const COMMAND_STARTS: [&str; 4] = ["`", "\n  ", "&& ", "| "];
const PROGRAM: &str = "hacluster ";

/// Inserts `option` into each command in `text` that does not name an inventory itself.
pub(super) fn insert_option(text: &str, option: &str) -> String {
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
