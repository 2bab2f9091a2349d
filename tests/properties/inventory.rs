//! Properties of the inventory parser: any input either parses or produces located errors that can
//! be rendered.

use std::fs;

use hacluster::inventory;
use hacluster::report::problems;
use hacluster::report::ui::OutputStyle;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::TestCaseResult;

use super::{arbitrary_text, check_property};
use crate::inventory::cases;

/// Checks that the input parses or has problems, and that each problem lies within the file and can
/// be rendered.
fn check_parse(bytes: &[u8]) -> TestCaseResult {
    let result = inventory::parse("cluster.toml", bytes);
    let found = match &result {
        Ok(inventory) => inventory.warnings(),
        Err(problems) => &problems.0,
    };
    prop_assert!(result.is_ok() || !found.is_empty());
    for problem in found {
        let (line, column) = problem.source.line_column(problem.location().span.start);
        prop_assert!(line > 0 && column > 0 && problem.location().span.end <= problem.source.text.len());
        prop_assert!(problem.help.is_some() && !problem.message.contains('\n'), "{}", problem);
    }
    let rendered = problems::text(found, OutputStyle::default());
    prop_assert!(!rendered.contains('\x1b'));
    if let Ok(inventory) = &result {
        inventory.context();
    }
    Ok(())
}

fn sample_inventories() -> Vec<Vec<u8>> {
    let dir = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("inventories");
    let examples = ["lab.toml", "cold-storage.toml"].map(|name| dir.join(name));
    examples.into_iter().chain(cases()).map(|path| fs::read(path).unwrap()).collect()
}

#[test]
fn any_bytes_parse_or_produce_a_problem() {
    let token = select(vec![
        "[", "[[", "]", "]]", "node", "vip", ".", "=", "\"", "'''", "\"\"\"", "{", "}", ",", "\n", "#", "1",
        "\\u",
    ]);
    let bytes = prop_oneof![
        token.prop_map(|word| word.as_bytes().to_vec()),
        prop::collection::vec(any::<u8>(), 0..4),
        arbitrary_text().prop_map(String::into_bytes),
    ];
    check_property(64, prop::collection::vec(bytes, 0..40), |pieces| check_parse(&pieces.concat()));
}

#[test]
fn any_edit_parses_or_produces_a_problem() {
    let piece = prop_oneof![
        prop::collection::vec(any::<u8>(), 0..4),
        arbitrary_text().prop_map(String::into_bytes),
        Just(b"\n[[node]]\n".to_vec()),
    ];
    let edits = prop::collection::vec((any::<Index>(), 0_usize..20, piece), 1..5);
    check_property(32, (select(sample_inventories()), edits), |(mut bytes, edits)| {
        for (at, length, piece) in edits {
            let start = at.index(bytes.len() + 1);
            let end = (start + length).min(bytes.len());
            bytes.splice(start..end, piece);
        }
        check_parse(&bytes)
    });
}

/// Escapes text for a TOML basic string, so that any value passes the syntax check and reaches
/// validation.
fn escape_toml(text: &str) -> String {
    text.chars().fold(String::new(), |out, c| match c {
        '"' | '\\' => format!("{out}\\{c}"),
        c if c.is_control() => format!("{out}\\u{:04x}", u32::from(c)),
        c => out + &c.to_string(),
    })
}

#[test]
fn any_string_value_is_accepted_or_rejected() {
    let (mut value_spans, mut files) = (Vec::new(), Vec::new());
    for bytes in sample_inventories() {
        let Ok(file) = String::from_utf8(bytes) else { continue };
        let quotes: Vec<usize> = file.match_indices('"').map(|(at, _)| at).collect();
        if inventory::parse("cluster.toml", file.as_bytes()).is_ok()
            && file.lines().all(|line| line.matches('"').count() % 2 == 0)
        {
            value_spans
                .extend(quotes.as_chunks::<2>().0.iter().map(|pair| (files.len(), pair[0] + 1..pair[1])));
            files.push(file);
        }
    }
    assert!(value_spans.len() > 200);
    check_property(32, (select(value_spans), arbitrary_text()), |((file, span), value)| {
        let mut file = files[file].clone();
        file.replace_range(span, &escape_toml(&value));
        check_parse(file.as_bytes())
    });
}
