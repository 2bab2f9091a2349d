//! Scores the diagnostics of each invalid case from 0 to 6.
//!
//! A case earns one point each for showing the location and source line, naming the value, having a
//! documented code, giving a hint that works, having the right severity, and being concise.

use std::fs;

use hacluster::base::problem::{Problem, Severity};
use hacluster::base::span::SourceLocation;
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

/// Returns true if the message names the value or its key, so that it is clear without the snippet.
/// Messages about secrets and syntax errors are exempt.
fn has_value(problem: &Problem, _: &str) -> bool {
    let SourceLocation { source, span } = problem.location();
    let line = source.text[..span.start].rfind('\n').map_or(0, |at| at + 1);
    let line = source.text[line..].lines().next().unwrap_or_default();
    let key = line.split('=').next().unwrap_or_default().trim().trim_matches('"');
    let value = source.text[span].trim_matches(['[', ']', '"', '\'', '+', '-', ' ']);
    let start: String = value.chars().take(20).take_while(|c| !['\\', '"'].contains(c)).collect();
    let is_exempt = problem.code[5..].starts_with("00") || problem.code == "HAC-E060";
    let message = problem.message.to_lowercase();
    let named = |word: &str| !word.is_empty() && message.contains(&word.to_lowercase());
    is_exempt || line.starts_with('[') || value.is_empty() || named(&start) || named(key)
}

/// Returns true if the message has at least three words and `explain` documents its code.
fn has_rule(problem: &Problem, shown: &str) -> bool {
    let long = problem.message.split_whitespace().count() >= 3;
    long && shown.starts_with(problem.code) && inventory::explain(problem.code).is_some()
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

fn is_concise(shown: &str) -> bool {
    let short = shown.trim_end().lines().count() <= ROWS;
    let narrow = shown.lines().all(|line| line.chars().count() <= COLUMNS);
    let words = ["panic", "fatal", "illegal", "invalid", "failed", "!!"];
    short && narrow && !words.iter().any(|word| shown.to_lowercase().contains(word))
}

/// Returns the score of one case, the criteria that it fails, and the number of hints that worked.
fn score(all: &[Problem], is_rejected: bool) -> (usize, String, usize) {
    let shown: Vec<(&Problem, String)> = all.iter().map(|problem| (problem, render(problem))).collect();
    let every = |name: &str, test: &dyn Fn(&Problem, &str) -> bool| {
        let lacking = shown.iter().find(|(problem, text)| !test(problem, text));
        lacking.map_or(Ok(()), |(problem, _)| Err(format!("{name} ({} {})", problem.code, problem.message)))
    };
    let before = all.first().map(|problem| diagnostics(&problem.source.text)).unwrap_or_default();
    let fixes: Vec<Result<bool, String>> = all.iter().map(|problem| check_fix(problem, &before)).collect();
    let done = fixes.iter().filter(|fix| **fix == Ok(true)).count();
    let fix = fixes.into_iter().find_map(Result::err).map_or(Ok(()), |why| Err(format!("fix ({why})")));
    let whole = check_all_fixes(all, &before).map_err(|why| format!("all at once ({why})"));
    let got = [
        every("location", &|problem, text| has_location(problem, text) && has_line(problem, text)),
        every("value", &has_value),
        every("rule", &has_rule),
        fix.and(whole),
        every("severity", &|problem, _| has_severity(problem, is_rejected)),
        every("concise", &|_, text| is_concise(text)),
    ];
    let lacks: Vec<String> = got.iter().filter_map(|point| point.clone().err()).collect();
    (got.len() - lacks.len(), lacks.join("; "), done)
}

/// Formats the cases that lost points, lowest score first.
fn table(rows: &mut [(usize, String, String)]) -> String {
    rows.sort();
    let lacking = rows.iter().filter(|(_, _, lacks)| !lacks.is_empty());
    lacking.map(|(got, name, lacks)| format!("{got}  {name:28}  without {lacks}\n")).collect()
}

#[test]
fn diagnostics_reach_the_minimum_score() {
    let (mut rows, mut reported, mut done) = (Vec::new(), 0, 0);
    for case in cases() {
        let result = inventory::parse("cluster.toml", &fs::read(&case).unwrap());
        let all = problems(&result);
        if !all.is_empty() {
            let (got, lacks, fixes) = score(all, result.is_err());
            rows.push((got, case.file_stem().unwrap().to_string_lossy().into_owned(), lacks));
            (reported, done) = (reported + all.len(), done + fixes);
        }
    }
    let (count, sum): (usize, usize) = (rows.len(), rows.iter().map(|row| row.0).sum());
    let mean = format!("{}.{:02}", sum / count, sum * 100 / count % 100);
    let table = table(&mut rows);
    println!("{count} inventories, mean {mean} of 6; {done} of {reported} hints worked\n{table}");
    assert!(count >= 180 && done * 2 > reported, "{count} inventories, {done} of {reported} fixes");
    assert!(rows[0].0 >= 5 && sum * 10 >= count * 59, "mean {mean} of 6, at least 5.90 is required\n{table}");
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
