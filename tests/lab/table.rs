//! Prints the results tables at the end of a run: one for the drills and one for the cases of the
//! fault matrix.

use std::collections::BTreeMap;

use crate::matrix::{Coverage, FaultCase, MATRIX};
use crate::run_record::Verdict;
use crate::runner::DrillResult;

/// Prints one row for each selected drill.
pub fn print_drills(rows: &[DrillResult]) {
    let lines = rows.iter().map(|row| {
        let result = verdict_label(row.record.verdict).trim().to_owned();
        [
            row.drill.name.to_owned(),
            row.drill.expected.to_owned(),
            row.summary.clone(),
            format_duration(row),
            result,
        ]
    });
    print_table(["drill", "expected", "seen", "set-up + run", "result"], lines.collect());
}

/// Prints the fault matrix cases that the drills in `rows` cover, or every case if `show_all` is
/// set.
pub fn print_cases(rows: &[DrillResult], show_all: bool) {
    let covering_row = |case: &FaultCase| rows.iter().find(|row| row.drill.cases.contains(&case.id));
    let chosen: Vec<(FaultCase, Option<&DrillResult>)> = MATRIX
        .into_iter()
        .map(|case| (case, covering_row(&case)))
        .filter(|(_, row)| show_all || row.is_some())
        .collect();
    if chosen.is_empty() {
        return;
    }
    let lines = chosen.iter().map(|(case, row)| {
        let id = format!("{}{}", case.id, if case.is_release_blocker { " *" } else { "" });
        let [summary, seconds, result] = match (row, case.coverage) {
            (Some(row), _) => [
                format!("{}: {}", row.drill.name, row.summary),
                format_duration(row),
                verdict_label(row.record.verdict).trim().to_owned(),
            ],
            (None, Coverage::Drill) => [String::new(), String::new(), "not run".to_owned()],
            (None, Coverage::Test(name)) => [format!("test {name}"), String::new(), "unit test".to_owned()],
            (None, Coverage::Later(feature)) => [feature.to_owned(), String::new(), "later".to_owned()],
        };
        [id, case.expected.to_owned(), summary, seconds, result]
    });
    let lines: Vec<[String; 5]> = lines.collect();
    let count_of = |result: &str| lines.iter().filter(|line| line[4] == result).count();
    let counted = ["passed", "FAILED", "skipped", "not run", "unit test", "later"]
        .map(|result| (result, count_of(result)))
        .iter()
        .filter(|(_, count)| *count > 0)
        .map(|(result, count)| format!("{count} {result}"))
        .collect::<Vec<_>>()
        .join(", ");
    let total = lines.len();
    print_table(["case", "expected", "seen", "set-up + run", "result"], lines);
    println!("{total} of {} cases: {counted}", MATRIX.len());
}

/// Prints the number of skipped drills for each reason.
pub fn print_skip_reasons(rows: &[DrillResult]) {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for row in rows.iter().filter(|row| row.record.verdict == Verdict::Skipped) {
        *counts.entry(&row.summary).or_default() += 1;
    }
    for (reason, count) in counts {
        println!("skipped, {reason}: {count}");
    }
}

fn format_duration(row: &DrillResult) -> String {
    format!("{:.0} + {:.0}", row.record.setup_seconds, row.record.run_seconds)
}

pub fn verdict_label(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Passed => "passed ",
        Verdict::Failed => "FAILED ",
        Verdict::Skipped => "skipped",
    }
}

/// Prints a table in which each column is as wide as its widest cell. The duration column is
/// right-aligned.
fn print_table(header: [&str; 5], lines: Vec<[String; 5]>) {
    let lines = std::iter::once(header.map(str::to_owned)).chain(lines).collect::<Vec<_>>();
    let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0);
    let (first, second, third) = (width(0), width(1), width(2));
    println!();
    for [name, expected, summary, number, result] in &lines {
        println!("{name:first$} | {expected:second$} | {summary:third$} | {number:>12} | {result}");
    }
}
