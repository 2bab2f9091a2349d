//! Corrupts valid inventories character by character. Each result must either parse or produce a few
//! located problems, and must never cause a panic.

use std::{fs, thread};

use hacluster::inventory;

use super::{cases, example_inventory, format_problem, problems};
use crate::tier::sample;

const FILES: [&str; 2] = ["lab.toml", "cold-storage.toml"];

/// A small pseudo-random generator. Its fixed seed makes failures reproducible.
fn random(state: &mut u64) -> usize {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    usize::try_from(*state >> 33).unwrap()
}

/// Asserts that every problem has a valid span and a hint, and that there are at most `max_problems`.
fn check(name: &str, text: &str, max_problems: usize) {
    let result = inventory::parse(name, text.as_bytes());
    for problem in problems(&result) {
        assert!(problem.location().span.end <= problem.source.text.len(), "{}", format_problem(problem));
        assert!(problem.help.is_some(), "{}", format_problem(problem));
    }
    let count = problems(&result).len();
    let all: String = problems(&result).iter().map(format_problem).collect();
    assert!(count <= max_problems, "{count} problems from a small edit:\n{all}\n{text}");
    assert!(result.is_ok() || count > 0);
}

/// Runs `check` on many texts in parallel.
fn check_all(texts: &[(String, String)], max_problems: usize) {
    let threads = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for texts in texts.chunks(texts.len().div_ceil(threads)) {
            scope.spawn(move || texts.iter().for_each(|(name, text)| check(name, text, max_problems)));
        }
    });
}

/// Returns the name and text of each example and case that has no errors.
fn valid_inventories() -> Vec<(String, String)> {
    let read = |path: std::path::PathBuf| Some((path.display().to_string(), fs::read_to_string(path).ok()?));
    let examples = FILES.iter().map(|name| ((*name).to_owned(), example_inventory(name)));
    let all = examples.chain(cases().into_iter().filter_map(read));
    all.filter(|(name, text)| inventory::parse(name, text.as_bytes()).is_ok()).collect()
}

/// Regression test for inputs that `properties::inventory` found.
#[test]
fn errors_at_end_of_file_have_spans_inside_the_file() {
    for text in ["'''\n", "\"\"\"\n", "a = '''\n", "[cluster]\n'''\n"] {
        check("end.toml", text, 9);
    }
}

#[test]
fn deleting_any_character_is_handled() {
    let mut texts = Vec::new();
    for (name, text) in valid_inventories() {
        let chars: Vec<(usize, char)> = text.char_indices().collect();
        // Delete only the first of several equal adjacent characters, because deleting any of them gives
        // the same text.
        let first = |at: &usize| *at == 0 || chars[*at].1 != chars[at - 1].1;
        for (at, char) in (0..chars.len()).filter(first).map(|at| chars[at]) {
            texts.push((name.clone(), [&text[..at], &text[at + char.len_utf8()..]].concat()));
        }
    }
    assert!(texts.len() >= 10_000, "{}", texts.len());
    check_all(&sample(texts, 29), 9);
}

#[test]
fn random_edits_are_handled() {
    const SPECIAL: [char; 14] = ['"', '[', ']', '=', '\u{0}', '“', '\'', '{', '\\', 'é', '#', '\n', '.', '9'];
    let (mut state, mut texts) = (7, Vec::new());
    let originals = FILES.map(|name| example_inventory(name).chars().collect::<Vec<char>>());
    for round in 0..5_200 {
        let mut chars = originals[round % 2].clone();
        for _ in 0..=round % 3 {
            let (at, special) =
                (random(&mut state) % chars.len(), SPECIAL[random(&mut state) % SPECIAL.len()]);
            match random(&mut state) % 3 {
                0 => drop(chars.remove(at)),
                1 => chars[at] = special,
                _ => chars.insert(at, special),
            }
        }
        texts.push((FILES[round % 2].to_owned(), chars.into_iter().collect()));
    }
    check_all(&sample(texts, 7), 12);
}
