//! Renders a plan as GitHub Flavored Markdown, for a comment on a pull request.

use super::plan::PlanReport;
use super::sanitize::sanitize_line;
use super::ui::OutputStyle;
use crate::base::printed_command::{HACLUSTER, static_message};

/// The maximum size of the comment. GitHub accepts 65,536 characters.
const MAX_BYTES: usize = 60_000;
fn truncation_note() -> &'static str {
    static_message!("\n... truncated; run `{HACLUSTER} plan` to see the rest\n")
}

impl PlanReport {
    /// Renders the totals, the notes and the overview table, followed by the full plan in a collapsed section.
    pub fn markdown(&self, verbose: bool) -> String {
        let plain = OutputStyle::default();
        let mut text =
            format!("### Plan for {}\n\n{}\n", escape(&self.cluster), escape(&self.totals_text(plain)));
        text += &list("Apply is blocked", self.refusals.iter().cloned());
        text += &list("Unreachable nodes", self.deferred.iter().map(super::plan::DeferredHost::heading));
        text += &list("Impact on the cluster", self.effects.iter().cloned());
        text += &list("Notes", self.remarks.iter().cloned());
        if self.actions.is_empty() {
            return text;
        }
        text += "\n| Component | Nodes | Services | Changes |\n|---|---|---|---|\n";
        for row in self.overview_rows() {
            text += &format!("| {} |\n", row.iter().map(|cell| escape(cell)).collect::<Vec<_>>().join(" | "));
        }
        let details = code_block(&self.text(plain, verbose), MAX_BYTES.saturating_sub(text.len()));
        format!("{text}\n<details><summary>All changes</summary>\n\n{details}\n</details>\n")
    }
}

fn list(heading: &str, items: impl Iterator<Item = String>) -> String {
    let items: String = items.map(|item| format!("- {}\n", escape(&item))).collect();
    if items.is_empty() { items } else { format!("\n**{heading}**\n\n{items}") }
}

/// Returns `text` as one line in which no character acts as markup.
fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for c in sanitize_line(text).chars() {
        if "\\`*_[]<>|~&#$".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

/// Returns a fenced block with the lines of `text` that fit into `max_bytes`. The fence is longer than any
/// run of backticks in the text, because a diff can contain fences.
fn code_block(text: &str, max_bytes: usize) -> String {
    let text = text.trim_start_matches('\n');
    let line_ends = text.match_indices('\n').map(|(at, _)| at + 1);
    let shown = &text[..line_ends.take_while(|end| *end <= max_bytes).last().unwrap_or(0)];
    let note = if shown.len() < text.len() { truncation_note() } else { "" };
    let longest_run = shown.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest_run.max(2) + 1);
    format!("{fence}text\n{shown}{note}{fence}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_leave_its_cell_or_block() {
        assert_eq!(escape("a|b\n<img> [x](y) `z`"), r"a\|b \<img\> \[x\](y) \`z\`");
        assert_eq!(code_block("a\n```\n", 100), "````text\na\n```\n````\n");
        assert_eq!(code_block("ä\nö\n", 4), format!("```text\nä\n{}```\n", truncation_note()));
    }
}
