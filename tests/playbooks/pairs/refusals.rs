//! The combinations that hacluster refuses, and their record in `refused.txt`.
//!
//! The covering array avoids the recorded conflicts. If a row is refused nevertheless, it is reduced to a new
//! conflict, and the array is built again. A recorded conflict that is now accepted is dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use similar::TextDiff;

use super::covering::{Conflict, Covering, Solver, cover};
use super::factors::{Choice, Factors};
use super::map_in_parallel;
use super::project::{Errors, Project};

/// Replaces the code of an error that does not point at the inventory.
pub(super) const FAULT: &str = "FAULT";

const HEADER: &str = "\
# The combinations of factors.toml that hacluster refuses. HACLUSTER_CASES=update rewrites this file.

# Conflicts: the smallest refused inventories, with their error codes.
";
const PAIRS_HEADER: &str = "
# Refused pairs: the first level is refused together with each of the others and their prerequisites.
";

fn record_path() -> String {
    format!("{}/refused.txt", super::DIRECTORY)
}

pub(super) fn recorded_conflicts(factors: &Factors) -> Vec<Conflict> {
    let text = fs::read_to_string(record_path()).unwrap();
    let lines = text.split(PAIRS_HEADER).next().unwrap().lines().filter(|line| !line.starts_with('#'));
    let labels: BTreeMap<String, _> = (0..factors.levels.len()).map(|id| (factors.label(id), id)).collect();
    let parse =
        |line: &str| line.split_once(": ")?.0.split(" + ").map(|word| labels.get(word).copied()).collect();
    lines.filter_map(parse).collect()
}

fn errors(factors: &Factors, choice: &Choice) -> Errors {
    let project = Project::new(factors, choice);
    Project::CHECKS.iter().map(|check| check(&project)).find(|errors| !errors.is_empty()).unwrap_or_default()
}

/// Removes levels from a refused choice for as long as `is_refused` holds.
fn shrink(factors: &Factors, choice: &Choice, is_refused: impl Fn(&Project) -> bool) -> Conflict {
    let solver = Solver::new(factors, &[]);
    let mut levels = factors.features(choice);
    loop {
        let count = levels.len();
        for level in levels.clone().into_iter().rev() {
            // Also remove the levels that need the removed one.
            let mut fewer: Vec<_> = levels.iter().copied().filter(|other| *other != level).collect();
            while let Some(index) = fewer.iter().position(|one| has_unmet_need(factors, *one, &fewer)) {
                fewer.remove(index);
            }
            if fewer.len() < levels.len()
                && is_refused(&Project::new(factors, &solver.smallest(&fewer).unwrap()))
            {
                levels = fewer;
            }
        }
        if levels.len() == count {
            return levels;
        }
    }
}

fn has_unmet_need(factors: &Factors, level: usize, levels: &[usize]) -> bool {
    let is_met = |other: &usize| levels.contains(other) || factors.levels[*other].is_default();
    factors.levels[level].needs.iter().any(|need| !need.iter().any(is_met))
}

/// Returns the conflicts in the rows that `check` refuses.
fn new_conflicts(factors: &Factors, rows: &[Choice], check: fn(&Project) -> Errors) -> BTreeSet<Conflict> {
    let errors = map_in_parallel(rows, |row| check(&Project::new(factors, row)));
    // Many rows have the same conflict, so reduce only one row for each message.
    let mut refused = BTreeMap::new();
    for (row, errors) in rows.iter().zip(errors) {
        refused.extend(errors.into_iter().map(|error| (error, row)));
    }
    let conflicts = map_in_parallel(&Vec::from_iter(refused), |((code, message), row)| {
        let conflict = shrink(factors, row, |project| check(project).contains_key(code));
        let labels: Vec<String> = conflict.iter().map(|level| factors.label(*level)).collect();
        println!("{}: {code}: {message}", labels.join(" + "));
        conflict
    });
    conflicts.into_iter().collect()
}

/// Returns accepted choices that contain every pair that is not refused, after checking `refused.txt`.
pub(super) fn accepted_choices(factors: &Factors) -> Vec<Choice> {
    let should_update = std::env::var("HACLUSTER_CASES").as_deref() == Ok("update");
    let solver = Solver::new(factors, &[]);
    let mut conflicts = recorded_conflicts(factors);
    conflicts
        .retain(|conflict| solver.smallest(conflict).is_some_and(|one| !errors(factors, &one).is_empty()));
    let covering = loop {
        let covering = cover(factors, &conflicts);
        let mut found =
            Project::CHECKS.into_iter().map(|check| new_conflicts(factors, &covering.rows, check));
        let Some(new) = found.find(|new| !new.is_empty()) else { break covering };
        assert!(
            should_update,
            "the combinations above are newly refused; HACLUSTER_CASES=update records them"
        );
        conflicts.extend(new);
    };
    let (actual, rows) = record(factors, &conflicts, covering);
    if should_update {
        fs::write(record_path(), &actual).unwrap();
    }
    let recorded = fs::read_to_string(record_path()).unwrap();
    let diff = TextDiff::from_lines(&recorded, &actual).unified_diff().to_string();
    assert!(recorded == actual, "refused.txt differs; HACLUSTER_CASES=update rewrites it\n{diff}");
    let faults: Vec<&str> = actual.lines().filter(|line| line.contains(FAULT)).collect();
    assert!(faults.is_empty(), "built-in playbooks or templates fail:\n{}", faults.join("\n"));
    rows
}

/// Returns the text of `refused.txt`, and the rows together with the blocked pairs that are accepted after all.
fn record(factors: &Factors, conflicts: &[Conflict], covering: Covering) -> (String, Vec<Choice>) {
    let solver = Solver::new(factors, &[]);
    let codes = |choice: &Choice| errors(factors, choice).into_keys().collect::<Vec<_>>().join(" ");
    let lines: BTreeSet<String> = BTreeSet::from_iter(map_in_parallel(conflicts, |conflict| {
        let choice = solver.smallest(conflict).unwrap();
        format!("{}: {}\n", factors.describe(&choice), codes(&choice))
    }));
    let mut rows = covering.rows;
    let mut partners: BTreeMap<_, Vec<String>> = BTreeMap::new();
    let results = map_in_parallel(&covering.blocked, |(_, choice)| codes(choice));
    for (([first, second], choice), codes) in covering.blocked.into_iter().zip(results) {
        if codes.is_empty() {
            rows.push(choice);
        } else {
            partners.entry((first, codes)).or_default().push(factors.label(second));
        }
    }
    let refused: usize = partners.values().map(Vec::len).sum();
    println!("{} pairs, of which {refused} are refused", covering.pair_count);
    let pairs = partners.iter().map(|((first, codes), others)| {
        format!("{} + {}: {codes}\n", factors.label(*first), others.join(", "))
    });
    (format!("{HEADER}{}{PAIRS_HEADER}{}", String::from_iter(lines), pairs.collect::<String>()), rows)
}
