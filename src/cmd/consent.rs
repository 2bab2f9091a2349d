//! Confirmation prompts that precede a change.
//!
//! Only the exact answer confirms. Without a terminal, a required confirmation fails.

use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;

/// Asks `question` and fails unless the user types `yes`.
pub(super) fn confirm_yes(ui: &Ui, question: &str) -> Result<(), Failure> {
    let question = format!("{question}\n  Only 'yes' will be accepted: ");
    match ui.prompt(&question)?.as_deref() {
        Some("yes") => Ok(()),
        Some(_) => Err(declined("cancelled because the answer was not 'yes'")),
        None => Err(cannot_prompt("--auto-approve")),
    }
}

/// Like `confirm_yes`, but proceeds without a terminal, for commands that scripts run unattended.
pub(super) fn confirm_if_interactive(ui: &Ui, question: &str) -> Result<(), Failure> {
    if ui.is_interactive() { confirm_yes(ui, question) } else { Ok(()) }
}

/// Requires the cluster's name as confirmation, either `given` on the command line or typed at a
/// prompt.
pub(super) fn confirm_cluster_name(ui: &Ui, name: &str, given: Option<&str>) -> Result<(), Failure> {
    let typed = match given {
        Some(typed) => Some(typed.to_owned()),
        None => ui.prompt(&format!("\nType the cluster name ({name}) to continue: "))?,
    };
    match typed.as_deref().map(str::trim) {
        Some(typed) if typed == name => Ok(()),
        Some(_) => Err(declined("the entered cluster name does not match the inventory")),
        None => Err(cannot_prompt(&format!("--confirm {name}"))),
    }
}

fn declined(why: &str) -> Failure {
    Failure::new(Reason::Declined, format!("{why}: nothing was changed"))
}

fn cannot_prompt(flag: &str) -> Failure {
    declined("cannot prompt for confirmation in a non-interactive session")
        .hint(format!("run the command in a terminal, or pass {flag} to skip the prompt"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::ui::UiOptions;

    #[test]
    fn confirmation_fails_without_a_terminal() {
        let ui = Ui::new(UiOptions { json: true, ..UiOptions::default() });
        assert_eq!(confirm_yes(&ui, "Go on?").unwrap_err().reason, Reason::Declined);
        assert_eq!(confirm_cluster_name(&ui, "shop", None).unwrap_err().reason, Reason::Declined);
        assert_eq!(confirm_cluster_name(&ui, "shop", Some("other")).unwrap_err().reason, Reason::Declined);
        confirm_cluster_name(&ui, "shop", Some("shop")).unwrap();
    }
}
