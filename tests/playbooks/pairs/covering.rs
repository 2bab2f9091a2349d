//! A greedy, deterministic covering array: few choices that together contain every pair of levels.

use super::factors::{Choice, Factors, LevelId};

/// Levels that hacluster refuses together.
pub(super) type Conflict = Vec<LevelId>;

pub(super) type Pair = [LevelId; 2];

pub(super) struct Covering {
    /// The choices, none of which contains a conflict.
    pub(super) rows: Vec<Choice>,
    /// The pairs that no choice can contain without a conflict, each with its smallest choice.
    pub(super) blocked: Vec<(Pair, Choice)>,
    /// The number of pairs, without those that contradict their own prerequisites.
    pub(super) pair_count: usize,
}

/// Adds levels to choices, together with their prerequisites.
pub(super) struct Solver<'a> {
    factors: &'a Factors,
    /// The conflicts that each level is part of.
    conflicts: Vec<Vec<&'a Conflict>>,
}

impl<'a> Solver<'a> {
    pub(super) fn new(factors: &'a Factors, conflicts: &'a [Conflict]) -> Self {
        let of_level = |level| conflicts.iter().filter(|conflict| conflict.contains(&level)).collect();
        Self { factors, conflicts: (0..factors.levels.len()).map(of_level).collect() }
    }

    pub(super) fn smallest(&self, levels: &[LevelId]) -> Option<Choice> {
        self.extended(&vec![None; self.factors.names.len()], levels)
    }

    fn has(&self, choice: &Choice, level: LevelId) -> bool {
        choice[self.factors.levels[level].factor] == Some(level)
    }

    fn extended(&self, choice: &Choice, levels: &[LevelId]) -> Option<Choice> {
        let mut choice = choice.clone();
        for &level in levels {
            let is_complete = |conflict: &&Conflict| {
                conflict.iter().all(|other| *other == level || self.has(&choice, *other))
            };
            let factor = self.factors.levels[level].factor;
            if choice[factor].is_some_and(|other| other != level)
                || self.conflicts[level].iter().any(is_complete)
            {
                return None;
            }
            choice[factor] = Some(level);
        }
        let mut needs = choice.iter().flatten().flat_map(|level| &self.factors.levels[*level].needs);
        match needs.find(|need| !need.iter().any(|level| self.has(&choice, *level))) {
            Some(need) => need.iter().find_map(|level| self.extended(&choice, &[*level])),
            None => Some(choice),
        }
    }
}

/// The pairs that no row contains yet, as a symmetric matrix.
struct OpenPairs(Vec<Vec<bool>>);

impl OpenPairs {
    fn set(&mut self, [a, b]: Pair, is_open: bool) {
        (self.0[a][b], self.0[b][a]) = (is_open, is_open);
    }

    fn count_with(&self, level: LevelId) -> usize {
        self.0[level].iter().filter(|is_open| **is_open).count()
    }

    /// Returns the number of open pairs that `level` forms with the levels of `choice`.
    fn gain(&self, choice: &Choice, level: LevelId) -> usize {
        choice.iter().flatten().filter(|other| self.0[level][**other]).count()
    }
}

pub(super) fn cover(factors: &Factors, conflicts: &[Conflict]) -> Covering {
    let (solver, unconstrained) = (Solver::new(factors, conflicts), Solver::new(factors, &[]));
    let count = factors.levels.len();
    let mut covering = Covering { rows: Vec::new(), blocked: Vec::new(), pair_count: 0 };
    let mut open = OpenPairs(vec![vec![false; count]; count]);
    for pair in (0..count).flat_map(|a| (a + 1..count).map(move |b| [a, b])) {
        if solver.smallest(&pair).is_some() {
            open.set(pair, true);
        } else if let Some(smallest) = unconstrained.smallest(&pair) {
            covering.blocked.push((pair, smallest));
        } else {
            continue;
        }
        covering.pair_count += 1;
    }
    while let Some(row) = next_row(&solver, &open) {
        for a in row.iter().flatten() {
            row.iter().flatten().for_each(|b| open.set([*a, *b], false));
        }
        covering.rows.push(row);
    }
    covering
}

/// Starts with an open pair, and repeatedly adds the level that closes the most pairs.
fn next_row(solver: &Solver<'_>, open: &OpenPairs) -> Option<Choice> {
    let levels = &solver.factors.levels;
    let counts: Vec<usize> = (0..levels.len()).map(|level| open.count_with(level)).collect();
    let first = (0..levels.len()).max_by_key(|level| counts[*level])?;
    let second =
        (0..levels.len()).filter(|level| open.0[first][*level]).max_by_key(|level| counts[*level])?;
    let mut row = solver.smallest(&[first, second]).unwrap();
    let mut candidates: Vec<LevelId> = (0..levels.len()).collect();
    loop {
        candidates.retain(|level| row[levels[*level].factor].is_none());
        // A default comes late, because it excludes all levels that need its factor.
        let priority = |level: LevelId| {
            let gain = open.gain(&row, level);
            (gain > 0 && !levels[level].is_default(), gain, levels[level].is_default(), counts[level])
        };
        let Some(best) = (0..candidates.len()).max_by_key(|index| priority(candidates[*index])) else {
            return Some(row);
        };
        let level = candidates.swap_remove(best);
        let default = (0..=level).rev().find(|other| levels[*other].is_default()).unwrap();
        let preferred = if open.gain(&row, default) > open.gain(&row, level) { default } else { level };
        row = solver.extended(&row, &[preferred]).unwrap_or(row);
    }
}

#[test]
fn the_rows_contain_every_pair_that_is_not_blocked() {
    let factors = Factors::load();
    let covering = cover(&factors, &super::refusals::recorded_conflicts(&factors));
    let mut pairs = std::collections::BTreeSet::new();
    for row in &covering.rows {
        let levels: Vec<LevelId> = row.iter().map(|level| level.unwrap()).collect();
        pairs.extend(levels.iter().flat_map(|a| levels.iter().filter(move |b| a < b).map(move |b| [*a, *b])));
    }
    assert_eq!(pairs.len() + covering.blocked.len(), covering.pair_count);
    for level in 0..factors.levels.len() {
        let is_used = covering.rows.iter().any(|row| row.contains(&Some(level)));
        assert!(is_used, "no accepted inventory has {}", factors.label(level));
    }
}
