//! Detection of an array of tables that is written with single brackets, such as a repeated `[node]`.

use std::ops::Range;
use std::sync::Arc;

use crate::base::problem::Problem;
use crate::base::span::{Source, line_indices};

/// The maximum number of headers that one problem labels.
const MAX_LABELS: usize = 2;

/// Returns one problem for each of `lists` that is written with single brackets, together with the spans
/// of all its headers. Parser errors in those tables are consequences and can be suppressed.
pub(crate) fn lists_as_tables(source: &Arc<Source>, lists: &[&str]) -> Vec<(Problem, Vec<Range<usize>>)> {
    let mut headers = Vec::new();
    for (at, line) in line_indices(&source.text) {
        let span = at..at + line.trim_end().len();
        if line.trim_start().starts_with('[') {
            let header = line.split('#').next().unwrap_or_default().trim();
            let name = header.trim_matches(['[', ']', ' ']);
            headers.extend(lists.contains(&name).then(|| (name, !header.starts_with("[["), span)));
        }
    }
    lists.iter().filter_map(|list| check_list(source, list, &headers)).collect()
}

/// A table header: its name, whether it has single brackets, and its span.
type Header<'t> = (&'t str, bool, Range<usize>);

fn check_list(
    source: &Arc<Source>,
    list: &str,
    headers: &[Header<'_>],
) -> Option<(Problem, Vec<Range<usize>>)> {
    let matching = || headers.iter().filter(|(name, ..)| *name == list);
    let all: Vec<Range<usize>> = matching().map(|(.., span)| span.clone()).collect();
    let mut single = matching().filter(|(_, single, _)| *single).map(|(.., span)| span.clone());
    let first = single.next().filter(|_| all.len() > 1)?;
    let message = format!("[{list}] defines a single table, but the file has {} of them", all.len());
    let problem = Problem::error(source, "HAC-E012", first, message);
    let problem =
        single.take(MAX_LABELS - 1).fold(problem, |problem, span| problem.also(span, "also defined here"));
    Some((problem.help(format!("write [[{list}]] with double brackets for each entry")), all))
}
