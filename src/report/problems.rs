//! Renders problems in the user's files as annotated source snippets or as JSON.

use std::fmt::Write as _;
use std::sync::Arc;

use serde_json::{Value, json};

use super::diagnostic::render_problem;
use super::sanitize::sanitize_text;
use super::ui::OutputStyle;
use crate::base::problem::{self, Problem};
use crate::base::span::{Source, SourceLocation};
use crate::inventory::redacted;

/// The maximum number of problems that are displayed at once.
const MAX_SHOWN_PROBLEMS: usize = 20;

/// Renders errors and warnings in the given order, followed by the number that were omitted.
pub fn text(problems: &[Problem], paint: OutputStyle) -> String {
    let mut text = String::new();
    // Problems in the same file are adjacent, so the last redacted source can be reused.
    let mut previous: Option<(Arc<Source>, Arc<Source>)> = None;
    for problem in problems.iter().take(MAX_SHOWN_PROBLEMS).map(Problem::resolved) {
        let known = previous.take().filter(|(source, _)| Arc::ptr_eq(source, &problem.source));
        let (source, shown) = known.unwrap_or_else(|| {
            let text = redacted(&problem.source.text);
            (Arc::clone(&problem.source), Source::new(&*problem.source.name, text))
        });
        text.push_str(&render_problem(&Problem { source: Arc::clone(&shown), ..problem }, paint));
        previous = Some((source, shown));
    }
    if problems.len() > MAX_SHOWN_PROBLEMS {
        let least = if problems.len() >= problem::MAX_PROBLEMS { "at least " } else { "" };
        let _ = writeln!(text, "and {least}{} more\n", problems.len() - MAX_SHOWN_PROBLEMS);
    }
    text
}

/// Converts a problem to JSON, with the file, line and column of every label and of its fix.
pub fn json(problem: &Problem) -> Value {
    let problem = problem.resolved();
    let severity = match problem.severity {
        problem::Severity::Error => "error",
        problem::Severity::Warning => "warning",
    };
    let label = |(span, text): &(std::ops::Range<usize>, String)| {
        let (line, column) = problem.source.line_column(span.start);
        json!({ "file": problem.source.name, "line": line, "column": column, "text": text })
    };
    let fix = problem.fix.as_ref().map(|fix| {
        let (line, column) = problem.source.line_column(fix.span.start);
        let (end_line, end_column) = problem.source.line_column(fix.span.end);
        json!({
            "file": problem.source.name, "line": line, "column": column, "end_line": end_line,
            "end_column": end_column, "text": fix.text, "exact": fix.is_exact,
        })
    });
    json!({
        "type": "problem",
        "severity": severity,
        "code": problem.code,
        "message": problem.message,
        "help": problem.help,
        "fix": fix,
        "locations": problem.labels.iter().map(label).collect::<Vec<_>>(),
    })
}

/// Formats a location as `cluster.toml:23`.
pub fn format_location(location: &SourceLocation) -> String {
    let location = location.resolved();
    format!("{}:{}", location.source.name, location.source.line_column(location.span.start).0)
}

/// The maximum number of characters that are quoted from a source line.
const MAX_QUOTED_CHARS: usize = 80;

/// Formats a location with its redacted source line, as in `cluster.toml:23: address =
/// "192.168.15.101"`.
pub fn quote_location(location: &SourceLocation) -> String {
    let location = &location.resolved();
    let text = &location.source.text;
    let start = text[..location.span.start.min(text.len())].rfind('\n').map_or(0, |at| at + 1);
    let line = sanitize_text(redacted(text[start..].lines().next().unwrap_or_default()).trim());
    let line = if line.chars().count() > MAX_QUOTED_CHARS {
        format!("{}...", line.chars().take(MAX_QUOTED_CHARS).collect::<String>())
    } else {
        line
    };
    format!("{}: {line}", format_location(location))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_line_is_truncated() {
        let source =
            Source::new("cluster.toml", format!("[ssh]\nuser = \"ops\"\njump = [{}]\n", "x".repeat(90)));
        let quote = |at: usize| quote_location(&SourceLocation { source: source.clone(), span: at..at + 1 });
        assert_eq!(quote(13), "cluster.toml:2: user = \"ops\"");
        assert_eq!(quote(19), format!("cluster.toml:3: jump = [{}...", "x".repeat(72)));
    }

    /// Error snippets must be redacted, because playbooks and templates, unlike the inventory, are not
    /// redacted when they are loaded.
    #[test]
    fn snippet_redacts_secrets_in_the_source() {
        let text = "[step.file]\ncontent = \"password=hunter2\"\nmood = \"0640\"\ntoken = \"hunter2\"\n";
        let source = Source::new("playbooks/own.toml", text);
        let problem = |at| Problem::error(&source, "HAC-E010", at..at + 4, "no such key");
        let text = super::text(&[problem(46), problem(46)], OutputStyle::default());
        assert!(text.contains("mood") && !text.contains("hunter2"), "{text}");
        assert!(
            !quote_location(&SourceLocation { source: source.clone(), span: 63..64 }).contains("hunter2")
        );
    }

    #[test]
    fn two_labels_share_one_snippet() {
        let source = Source::new("cluster.toml", "a = 1\nb = \"\u{1b}[31m\"\n");
        let problem = Problem::error(&source, "HAC-E010", 0..5, "a and b differ")
            .label("one")
            .also(6..15, "the other")
            .help("make them equal");
        insta::assert_snapshot!(text(std::slice::from_ref(&problem), OutputStyle::default()), @r#"
        HAC-E010

          × a and b differ
           ╭─[cluster.toml:1:1]
         1 │ a = 1
           · ──┬──
           ·   ╰── one
         2 │ b = "?[31m"
           · ────┬────
           ·     ╰── the other
           ╰────
          help: make them equal
        "#);
        assert_eq!(json(&problem)["locations"][1]["line"], 2);
        let many = |count| text(&vec![problem.clone(); count], OutputStyle::default());
        assert!(many(23).ends_with("and 3 more\n\n"));
        assert!(many(50).ends_with("and at least 30 more\n\n"));
    }

    #[test]
    fn distant_labels_keep_their_positions_and_fit_the_width() {
        let source = format!("a = 1\n\n\nb = \"{}!\"\n", "x".repeat(5000));
        let at = source.find('!').unwrap();
        let problem = Problem::error(&Source::new("a.toml", source), "HAC-E010", at..at + 1, "a\u{1b}[2J b")
            .label("a label that is much wider than the terminal")
            .also(0..1, "first");
        let render =
            |has_color| text(std::slice::from_ref(&problem), OutputStyle { has_color, columns: Some(40) });
        let shown = render(false);
        for part in ["[a.toml:1:1]", " 1 │ a = 1", "[a.toml:4:5006]", " 4 │ …x", "terminal"] {
            assert!(shown.contains(part), "{part}: {shown}");
        }
        assert!(shown.lines().all(|line| line.chars().count() <= 40), "{shown}");
        assert!(!shown.contains('\u{1b}') && render(true).contains("\u{1b}[31m"), "{shown}");
    }
}
