//! Owns the stages from bytes to a checked model, and which problems are shown
//! when an earlier stage already found one. Must not know single rules.

use std::ops::Range;
use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::plain_file::MAX_FILE_BYTES;
use crate::problem::{MOST, Problem};
use crate::span::Source;

use super::catalog::Catalog;
use super::file::Inventory;
use super::host_hint::suggest_host_name;
use super::legacy::Legacy;
use super::reader::Reader;
use super::tables::Tables;
use super::{check, foreign, line_end, redact, syntax};

const INVENTORY: foreign::Wanted =
    foreign::Wanted { what: "an inventory", start: "[cluster] on a line, then name = \"home\"" };

/// Most nodes in one file.
const NODES: usize = 1000;
/// Most keys of one table, and items of one list.
const ITEMS: usize = 2000;
/// Most bytes of one line: ten RSA keys have half as many.
const LINE: usize = 16 * 1024;

/// The model, unless nothing could be read at all, and every problem.
pub(super) fn read(
    name: &str,
    bytes: &[u8],
    catalog: &'static Catalog,
    skipped: &[&str],
) -> (Option<Inventory>, Vec<Problem>) {
    let text = match decode(name, bytes) {
        Ok(text) => text,
        Err(problem) => return (None, vec![problem]),
    };
    let mended = line_end::mended(text);
    let (text, found) = redact::redact(mended.as_ref().map_or(text, |(text, _)| text));
    let source = Source::new(name, text);
    let mut early: Vec<Problem> = mended.map(|(_, at)| line_end::problem(&source, at)).into_iter().collect();
    for secret in found.into_iter().take(MOST) {
        let message = format!("`{}` holds a literal secret", secret.key);
        early.push(
            Problem::error(&source, "HAC-E060", secret.span.clone(), message)
                .help(secret.help(catalog.schema())),
        );
    }
    if source.text.starts_with('\u{feff}') {
        let message = "the file starts with a byte order mark, which TOML does not need";
        let problem = Problem::error(&source, "HAC-W007", 0..3, message).warning();
        early.push(problem.help("save it as UTF-8 without BOM"));
    }
    if let Some(problem) = foreign::language(&source, INVENTORY).or_else(|| long_line(&source)) {
        return (None, vec![problem]);
    }
    let (mut document, errors) = DeTable::parse_recoverable(&source.text);
    let lists: Vec<&str> = catalog.schema().lists().collect();
    let syntax = syntax::judge(&source, document.get_ref(), &errors, &lists);
    if let Some(problem) = refuse(&source, &document, syntax.problems.is_empty()) {
        early.push(problem);
        return (None, early);
    }
    let mut legacy = Legacy::translate(document.get_mut(), &source, catalog, skipped);
    early.append(&mut legacy.upgrade.errors);
    model(&source, &document, catalog, legacy, early, syntax)
}

fn decode<'b>(name: &str, bytes: &'b [u8]) -> Result<&'b str, Problem> {
    if bytes.len() as u64 > MAX_FILE_BYTES {
        let source = Source::new(name, "");
        return Err(Problem::error(&source, "HAC-E005", 0..0, "the file has more than 1 MiB, the limit")
            .help("is it an inventory? The one of 1000 nodes has 100 KiB"));
    }
    foreign::decode(name, bytes)
}

/// What makes reading on pointless.
fn refuse(source: &Arc<Source>, document: &Spanned<DeTable<'_>>, valid: bool) -> Option<Problem> {
    if document.get_ref().is_empty() && valid {
        let message = format!(
            "{} is empty; an inventory needs [cluster], [network] and one [[node]] a machine",
            source.name
        );
        return Some(
            Problem::error(source, "HAC-E006", 0..0, message)
                .help("README shows a first one; inventories/lab.toml has every table"),
        );
    }
    let too_many = |place: Range<usize>, message: String| Problem::error(source, "HAC-E005", place, message);
    if let Some(DeValue::Array(nodes)) = document.get_ref().get("node").map(Spanned::get_ref)
        && let Some(node) = nodes.get(NODES)
    {
        let problem = too_many(node.span(), format!("the file has more than {NODES} nodes, the limit"));
        return Some(problem.help("split it into several clusters"));
    }
    let (name, place) = flood(document.get_ref(), "the file", 0)?;
    let problem = too_many(place, format!("{name} has more than {ITEMS} entries, the limit"));
    Some(problem.help("is it an inventory? Remove what does not belong there"))
}

/// A table or list with too many entries, and where the first of them too many stands.
fn flood(table: &DeTable<'_>, name: &str, depth: usize) -> Option<(String, Range<usize>)> {
    if let Some((key, _)) = table.iter().map(|(key, value)| (key.span(), value)).nth(ITEMS) {
        return Some((name.to_owned(), key));
    }
    // No table of an inventory has tables of tables of tables.
    let below = |name: &str, value: &Spanned<DeValue<'_>>| match value.get_ref() {
        DeValue::Table(table) if depth < 4 => flood(table, &format!("[{name}]"), depth + 1),
        DeValue::Array(items) => match items.get(ITEMS) {
            Some(item) => Some((format!("the list `{name}`"), item.span())),
            None => items.iter().find_map(|item| match item.get_ref() {
                DeValue::Table(table) if depth < 4 => flood(table, &format!("[[{name}]]"), depth + 1),
                _ => None,
            }),
        },
        _ => None,
    };
    table.iter().find_map(|(key, value)| below(key.get_ref(), value))
}

/// Everything that looks at a line would look at all of it.
fn long_line(source: &Arc<Source>) -> Option<Problem> {
    let mut at = 0;
    for line in source.text.split_inclusive('\n') {
        if line.len() > LINE {
            let message = format!("a line has {} bytes; {LINE} are the limit", line.len());
            let problem = Problem::error(source, "HAC-E005", at..at, message);
            return Some(
                problem.help("is it an inventory? Give each key and each item of a list its own line"),
            );
        }
        at += line.len();
    }
    None
}

fn model(
    source: &Arc<Source>,
    document: &Spanned<DeTable<'_>>,
    catalog: &'static Catalog,
    legacy: Legacy,
    mut problems: Vec<Problem>,
    syntax: syntax::Verdict,
) -> (Option<Inventory>, Vec<Problem>) {
    let mut reader = Reader::new(source, catalog.schema());
    let tables = Tables::read(document, catalog, &mut reader);
    let read =
        Inventory { tables, places: reader.places, source: Arc::clone(source), warnings: Vec::new(), legacy };

    let secrets: Vec<usize> = problems
        .iter()
        .filter(|problem| problem.code == "HAC-E060")
        .map(|problem| line(source, start(problem)))
        .collect();
    let broken: Vec<Range<usize>> = reader
        .problems
        .iter()
        .chain(&problems)
        .map(|problem| problem.place().span)
        .chain(reader.incomplete)
        .collect();
    let visible =
        |problem: &Problem| !syntax.hides(start(problem)) && !secrets.contains(&line(source, start(problem)));
    let missing_counts = syntax.problems.is_empty();
    let typed =
        reader.problems.into_iter().filter(|p| visible(p) && (missing_counts || p.code != "HAC-E014"));
    let ruled = if syntax.structure || reader.misnamed { Vec::new() } else { check::all(&read) };
    // A rule that looks at a value which is already reported would only echo it.
    let ruled = ruled.into_iter().filter(|problem| {
        visible(problem)
            && !problem.labels.iter().any(|(span, _)| broken.contains(span) || syntax.hides(span.start))
    });
    let found = typed.chain(ruled).filter(|problem| !read.legacy.suppresses(problem));
    problems.extend(found.map(|problem| suggest_host_name(problem, &read)));
    problems.extend(syntax.problems);
    (Some(read), problems)
}

fn start(problem: &Problem) -> usize {
    problem.labels.first().map_or(0, |(span, _)| span.start)
}

fn line(source: &Source, offset: usize) -> usize {
    source.line_column(offset).0
}
