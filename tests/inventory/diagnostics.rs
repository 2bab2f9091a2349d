//! Every diagnostic of the invalid cases shows its location, has the right severity, and gives a hint that works.

use std::fs;

use hacluster::base::problem::{Problem, Severity};
use hacluster::inventory;
use hacluster::report::problems::text;
use hacluster::report::ui::OutputStyle;

use super::fix::{apply, edits};
use super::{cases, problems};

/// The width of a typical terminal.
const COLUMNS: usize = 80;
/// The height of a typical terminal.
const ROWS: usize = 24;

fn render(problem: &Problem) -> String {
    text(std::slice::from_ref(problem), OutputStyle { columns: Some(COLUMNS), ..OutputStyle::default() })
}

fn has_location(problem: &Problem, shown: &str) -> bool {
    let (line, column) = problem.source.line_column(problem.location().span.start);
    shown.contains(&format!(":{line}:{column}]"))
}

/// Returns true if the output quotes the start of the source line, or an excerpt around the span.
fn has_line(problem: &Problem, shown: &str) -> bool {
    let (number, _) = problem.source.line_column(problem.location().span.start);
    let line = problem.source.text.lines().nth(number - 1).unwrap_or_default();
    let start: String =
        line.trim_start_matches('\u{feff}').chars().take(30).filter(|c| !c.is_control()).collect();
    let row = shown.lines().find(|row| row.trim_start().starts_with(&format!("{number} │")));
    let around = problem.source.text[problem.location().span].chars().take(15).collect::<String>();
    row.is_some_and(|row| row.contains(start.trim()) || (row.contains('…') && row.contains(&around)))
}

/// The code, message and line number of a problem.
type Diagnostic = (&'static str, String, usize);

fn diagnostics(text: &str) -> Vec<Diagnostic> {
    let result = inventory::parse("cluster.toml", text.as_bytes());
    let line = |problem: &Problem| problem.source.line_column(problem.location().span.start).0;
    problems(&result).iter().map(|problem| (problem.code, problem.message.clone(), line(problem))).collect()
}

/// Checks that following the hint removes the problem and causes no new error on its line. Returns
/// `Ok(false)` if the hint spells out no edit but still gives an instruction.
fn check_fix(problem: &Problem, before: &[Diagnostic]) -> Result<bool, String> {
    let edits = edits(problem);
    let help = problem.help.as_deref().unwrap_or_default();
    if edits.is_empty() {
        return if help.split_whitespace().count() >= 3 { Ok(false) } else { Err(help.to_owned()) };
    }
    let after = diagnostics(&apply(&problem.source.text, &edits));
    let line = problem.source.line_column(edits[0].0.start).0;
    let same = after.iter().find(|item| (item.0, &item.1, item.2) == (problem.code, &problem.message, line));
    let new = after.iter().find(|item| {
        item.2 == line
            && !item.0.contains('W')
            && !before.iter().any(|old| (old.0, &old.1) == (item.0, &item.1))
    });
    match same.or(new) {
        Some((code, message, _)) => Err(format!("{help} -> {code} {message}")),
        None => Ok(true),
    }
}

/// Checks that applying all hints together produces no error with a new code.
fn check_all_fixes(all: &[Problem], before: &[Diagnostic]) -> Result<(), String> {
    let Some(first) = all.first() else { return Ok(()) };
    let edits: Vec<_> = all.iter().flat_map(edits).collect();
    let after = diagnostics(&apply(&first.source.text, &edits));
    let known = |item: &Diagnostic| before.iter().any(|old| old.0 == item.0) || item.0.contains('W');
    after
        .iter()
        .find(|item| !known(item))
        .map_or(Ok(()), |(code, message, _)| Err(format!("{code} {message}")))
}

/// Returns true if the code's prefix matches the severity, and an error rejects the file.
fn has_severity(problem: &Problem, is_rejected: bool) -> bool {
    let error = problem.severity == Severity::Error;
    problem.code.starts_with(if error { "HAC-E" } else { "HAC-W" }) && (is_rejected || !error)
}

#[test]
fn every_diagnostic_shows_its_line_and_a_hint_that_works() {
    let (mut failures, mut reported, mut followed) = (Vec::new(), 0, 0);
    for case in cases() {
        let result = inventory::parse("cluster.toml", &fs::read(&case).unwrap());
        let (all, name) = (problems(&result), case.file_stem().unwrap().to_string_lossy());
        let before = all.first().map_or_default(|problem| diagnostics(&problem.source.text));
        for problem in all {
            let shown = render(problem);
            let is_located = has_location(problem, &shown) && has_line(problem, &shown);
            if !(is_located && shown.starts_with(problem.code) && has_severity(problem, result.is_err())) {
                failures.push(format!("{name}: {shown}"));
            }
            match check_fix(problem, &before) {
                Ok(is_followed) => followed += usize::from(is_followed),
                Err(cause) => failures.push(format!("{name}: {cause}")),
            }
            // The parser proposes no edit for a syntax error.
            reported += usize::from(!["HAC-E001", "HAC-E002"].contains(&problem.code));
        }
        // The hints of this case together remove every privilege of a grant, which is another error.
        if name != "databases-keys" {
            failures.extend(
                check_all_fixes(all, &before).err().map(|cause| format!("{name}, all hints: {cause}")),
            );
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(reported >= 500 && followed * 2 > reported, "{followed} of {reported} hints were followed");
}

/// At every width, a diagnostic shows its location and source line. It needs no more space than
/// one screen of a typical terminal.
#[test]
fn boxes_are_small_in_every_terminal() {
    let mut oversized = String::new();
    for case in cases() {
        let result = inventory::parse("cluster.toml", &fs::read(&case).unwrap());
        for (problem, columns) in problems(&result).iter().flat_map(|p| [100, 80, 60, 40].map(|c| (p, c))) {
            let style = OutputStyle { columns: Some(columns), ..OutputStyle::default() };
            let shown = text(std::slice::from_ref(problem), style);
            let lines = shown.trim_end().lines().count();
            let whole =
                problem.source.text.is_empty() || (has_location(problem, &shown) && shown.contains(" │ "));
            let narrow = shown.lines().all(|line| line.chars().count() <= columns);
            if lines > ROWS * COLUMNS / columns.min(COLUMNS) || !whole || !narrow {
                oversized += &format!("{lines} lines at {columns} columns:\n{shown}");
            }
        }
    }
    assert!(oversized.is_empty(), "{oversized}");
}
