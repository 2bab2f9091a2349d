//! What a reader gets of each bad inventory, a point each: the place with its line, the
//! value, the rule behind a stable code, a fix that helps when it is done, the right
//! severity, and no more than a glance takes.

use std::fs;

use hacluster::inventory;
use hacluster::problem::{Problem, Severity};
use hacluster::report::{problems::text, ui::OutputStyle};
use hacluster::span::SourceLocation;

use super::fix::{apply, edits};
use super::{cases, problems};

/// Columns of a usual terminal.
const COLUMNS: usize = 80;

fn box_of(problem: &Problem) -> String {
    text(std::slice::from_ref(problem), OutputStyle { columns: Some(COLUMNS), ..OutputStyle::default() })
}

fn has_place(problem: &Problem, shown: &str) -> bool {
    let (line, column) = problem.source.line_column(problem.place().span.start);
    shown.contains(&format!(":{line}:{column}]"))
}

/// At least the first words of the line stand there, or those around the place.
fn has_line(problem: &Problem, shown: &str) -> bool {
    let (number, _) = problem.source.line_column(problem.place().span.start);
    let line = problem.source.text.lines().nth(number - 1).unwrap_or_default();
    let start: String =
        line.trim_start_matches('\u{feff}').chars().take(30).filter(|c| !c.is_control()).collect();
    let row = shown.lines().find(|row| row.trim_start().starts_with(&format!("{number} │")));
    let around = problem.source.text[problem.place().span].chars().take(15).collect::<String>();
    row.is_some_and(|row| row.contains(start.trim()) || (row.contains('…') && row.contains(&around)))
}

/// The sentence alone names the value or its key, for those who see no picture. No
/// secret is named, nor what a text that is no TOML has there.
fn has_value(problem: &Problem, _: &str) -> bool {
    let SourceLocation { source, span } = problem.place();
    let line = source.text[..span.start].rfind('\n').map_or(0, |at| at + 1);
    let line = source.text[line..].lines().next().unwrap_or_default();
    let key = line.split('=').next().unwrap_or_default().trim().trim_matches('"');
    let value = source.text[span].trim_matches(['[', ']', '"', '\'', '+', '-', ' ']);
    let start: String = value.chars().take(20).take_while(|c| !['\\', '"'].contains(c)).collect();
    let silent = problem.code[5..].starts_with("00") || problem.code == "HAC-E060";
    let said = problem.message.to_lowercase();
    let named = |word: &str| !word.is_empty() && said.contains(&word.to_lowercase());
    silent || line.starts_with('[') || value.is_empty() || named(&start) || named(key)
}

/// The sentence says more than a word, its code is stable, and `explain` knows it.
fn has_rule(problem: &Problem, shown: &str) -> bool {
    let long = problem.message.split_whitespace().count() >= 3;
    long && shown.starts_with(problem.code) && inventory::explain(problem.code).is_some()
}

/// What is told of a text: code, sentence, and the line.
type Told = (&'static str, String, usize);

fn told(text: &str) -> Vec<Told> {
    let result = inventory::parse("cluster.toml", text.as_bytes());
    let line = |problem: &Problem| problem.source.line_column(problem.place().span.start).0;
    problems(&result).iter().map(|problem| (problem.code, problem.message.clone(), line(problem))).collect()
}

/// Done as the help says, the problem is gone and its line has no other one. Where the
/// help leaves to the reader what to write, it must at least say what to do.
fn has_fix(problem: &Problem, before: &[Told]) -> Result<bool, String> {
    let edits = edits(problem);
    let help = problem.help.as_deref().unwrap_or_default();
    if edits.is_empty() {
        return if help.split_whitespace().count() >= 3 { Ok(false) } else { Err(help.to_owned()) };
    }
    let after = told(&apply(&problem.source.text, &edits));
    let line = problem.source.line_column(edits[0].0.start).0;
    let same = after.iter().find(|one| (one.0, &one.1, one.2) == (problem.code, &problem.message, line));
    let new = after.iter().find(|one| {
        one.2 == line && !one.0.contains('W') && !before.iter().any(|old| (old.0, &old.1) == (one.0, &one.1))
    });
    match same.or(new) {
        Some((code, message, _)) => Err(format!("{help} -> {code} {message}")),
        None => Ok(true),
    }
}

/// With all fixes done at once nothing comes up that was not told before.
fn is_whole(all: &[Problem], before: &[Told]) -> Result<(), String> {
    let Some(first) = all.first() else { return Ok(()) };
    let edits: Vec<_> = all.iter().flat_map(edits).collect();
    let after = told(&apply(&first.source.text, &edits));
    let known = |one: &Told| before.iter().any(|old| old.0 == one.0) || one.0.contains('W');
    after.iter().find(|one| !known(one)).map_or(Ok(()), |(code, message, _)| Err(format!("{code} {message}")))
}

/// An error refuses the file, a warning does not; the code says which it is.
fn has_severity(problem: &Problem, refused: bool) -> bool {
    let error = problem.severity == Severity::Error;
    problem.code.starts_with(if error { "HAC-E" } else { "HAC-W" }) && (refused || !error)
}

fn is_calm(shown: &str) -> bool {
    let short = shown.trim_end().lines().count() <= 12;
    let narrow = shown.lines().all(|line| line.chars().count() <= COLUMNS);
    let words = ["panic", "fatal", "illegal", "invalid", "failed", "!!"];
    short && narrow && !words.iter().any(|word| shown.to_lowercase().contains(word))
}

/// The points of one inventory, what it lacks, and how many fixes were done.
fn score(all: &[Problem], refused: bool) -> (usize, String, usize) {
    let shown: Vec<(&Problem, String)> = all.iter().map(|problem| (problem, box_of(problem))).collect();
    let every = |name: &str, test: &dyn Fn(&Problem, &str) -> bool| {
        let lacking = shown.iter().find(|(problem, text)| !test(problem, text));
        lacking.map_or(Ok(()), |(problem, _)| Err(format!("{name} ({} {})", problem.code, problem.message)))
    };
    let before = all.first().map(|problem| told(&problem.source.text)).unwrap_or_default();
    let fixes: Vec<Result<bool, String>> = all.iter().map(|problem| has_fix(problem, &before)).collect();
    let done = fixes.iter().filter(|fix| **fix == Ok(true)).count();
    let fix = fixes.into_iter().find_map(Result::err).map_or(Ok(()), |why| Err(format!("fix ({why})")));
    let whole = is_whole(all, &before).map_err(|why| format!("all at once ({why})"));
    let got = [
        every("place", &|problem, text| has_place(problem, text) && has_line(problem, text)),
        every("value", &has_value),
        every("rule", &has_rule),
        fix.and(whole),
        every("severity", &|problem, _| has_severity(problem, refused)),
        every("calm", &|_, text| is_calm(text)),
    ];
    let lacks: Vec<String> = got.iter().filter_map(|point| point.clone().err()).collect();
    (got.len() - lacks.len(), lacks.join("; "), done)
}

/// The lowest first, each with what it lacks.
fn table(rows: &mut [(usize, String, String)]) -> String {
    rows.sort();
    let lacking = rows.iter().filter(|(_, _, lacks)| !lacks.is_empty());
    lacking.map(|(got, name, lacks)| format!("{got}  {name:28}  without {lacks}\n")).collect()
}

#[test]
fn errors_are_worth_their_points() {
    let (mut rows, mut told, mut done) = (Vec::new(), 0, 0);
    for case in cases() {
        let result = inventory::parse("cluster.toml", &fs::read(&case).unwrap());
        let all = problems(&result);
        if !all.is_empty() {
            let (got, lacks, fixes) = score(all, result.is_err());
            rows.push((got, case.file_stem().unwrap().to_string_lossy().into_owned(), lacks));
            (told, done) = (told + all.len(), done + fixes);
        }
    }
    let (count, sum): (usize, usize) = (rows.len(), rows.iter().map(|row| row.0).sum());
    let mean = format!("{}.{:02}", sum / count, sum * 100 / count % 100);
    let table = table(&mut rows);
    println!("{count} inventories, mean {mean} of 6; {done} of {told} fixes were done\n{table}");
    assert!(count >= 180 && done * 2 > told, "{count} inventories, {done} of {told} fixes");
    assert!(rows[0].0 >= 5 && sum * 10 >= count * 59, "mean {mean} of 6, at least 5.90 is due\n{table}");
}

/// Whatever the width, a box is seen at a glance, with its place and the line there.
#[test]
fn boxes_are_small_in_every_terminal() {
    let mut high = String::new();
    for case in cases() {
        let result = inventory::parse("cluster.toml", &fs::read(&case).unwrap());
        for (problem, columns) in problems(&result).iter().flat_map(|p| [100, 80, 60, 40].map(|c| (p, c))) {
            let paint = OutputStyle { columns: Some(columns), ..OutputStyle::default() };
            let shown = text(std::slice::from_ref(problem), paint);
            let lines = shown.trim_end().lines().count();
            let whole =
                problem.source.text.is_empty() || (has_place(problem, &shown) && shown.contains(" │ "));
            let narrow = shown.lines().all(|line| line.chars().count() <= columns);
            if lines > 12 || !whole || !narrow {
                high += &format!("{lines} lines at {columns} columns:\n{shown}");
            }
        }
    }
    assert!(high.is_empty(), "{high}");
}
