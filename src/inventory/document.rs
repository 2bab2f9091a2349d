//! The pipeline from the bytes of an inventory file to a validated model.
//!
//! The stages are decoding, secret redaction, TOML parsing, merging with the base file, translation of
//! deprecated keys, typed reading and validation. Errors that only follow from an earlier error are suppressed.

use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::check::RULES;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::problem::{MAX_PROBLEMS, Problem, Severity};
use crate::base::span::{Source, line_indices};
use crate::inventory::product::app::{place_replicas, read_app_files};
use crate::inventory::product::dr::{is_region_file, region_files};
use crate::inventory::product::postgres::{replication, rotation};

use super::alias::{Upgrade, upgrade_inventory};
use super::catalog::Catalog;
use super::file::Inventory;
use super::host::hosts;
use super::host_hint::{suggest_host_name, use_free_addresses};
use super::key::without_indices;
use super::reader::{Reader, Spans};
use super::tables::Tables;
use super::{base_file, follow_on, literal_secrets, rule_fix, syntax};

/// Maximum number of nodes in an inventory.
const MAX_NODES: usize = 1000;
/// Maximum number of keys in a table or items in a list.
const MAX_ENTRIES: usize = 2000;
/// Maximum line length in bytes, about twice the length of ten RSA public keys.
const MAX_LINE_BYTES: usize = 16 * 1024;

/// The purpose for which an inventory is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// The inventory of the command, which is validated together with its other regions.
    Own,
    /// The inventory of another region, of which only the values are needed.
    OtherRegion,
    /// The inventory of the command with its proposed fixes applied, to find the problems that remain.
    Repaired,
}

/// Returns the inventory and all problems found. The inventory is `None` if the file cannot be parsed at all.
pub(super) fn read(name: &str, bytes: &[u8], catalog: &'static Catalog) -> (Option<Inventory>, Vec<Problem>) {
    read_for(Purpose::Own, name, bytes, catalog)
}

/// Reads the other regions that the inventory `name` lists.
fn read_other_regions(name: &str, tables: &Tables) -> Vec<(String, Result<Tables, String>)> {
    let own = Path::new(name);
    let read = |file: &str| {
        let path = own.with_file_name(file);
        let bytes = plain_file::read_prefix(&path, MAX_FILE_BYTES).map_err(|error| error.to_string())?;
        let (inventory, problems) =
            read_for(Purpose::OtherRegion, &path.to_string_lossy(), &bytes, tables.catalog);
        let error = problems.iter().find(|problem| problem.severity == Severity::Error);
        let describe = || error.map_or_default(|error| format!("{}: {}", error.location(), error.message));
        inventory.filter(|_| error.is_none()).map(|inventory| inventory.tables).ok_or_else(describe)
    };
    let others = region_files(tables).into_iter().filter(|file| is_region_file(file) && !own.ends_with(file));
    others.map(|file| (file.to_owned(), read(file))).collect()
}

fn read_for(
    purpose: Purpose,
    name: &str,
    bytes: &[u8],
    catalog: &'static Catalog,
) -> (Option<Inventory>, Vec<Problem>) {
    let (mut early, padded_base) = (Vec::new(), OnceLock::new());
    let Some(own) = redacted_source(name, bytes, catalog, &mut early) else { return (None, early) };
    let Some(mut document) = parse(&own, &mut early) else { return (None, early) };
    let mut source = Arc::clone(&own);
    if let Some(extends) = base_file::extends(document.get_ref()) {
        let Some(base) = read_base(&own, &extends, catalog, &mut early) else { return (None, early) };
        source = Source::joined(&own, &base);
        let padded = padded_base.get_or_init(|| base_file::padded_text(&source, &base));
        base_file::inherit(document.get_mut(), DeTable::parse_recoverable(padded).0.into_inner());
    }
    let mut upgrade = upgrade_inventory(document.get_mut(), &source, catalog);
    early.append(&mut upgrade.errors);
    let (inventory, problems) = model(purpose, &source, &document, catalog, upgrade, early);
    (inventory, problems.iter().map(Problem::resolved).collect())
}

/// Reads the base file of an inventory, and adds its problems to `problems`. Returns `None` if the file
/// cannot be merged.
fn read_base(
    overlay: &Arc<Source>,
    extends: &Spanned<&str>,
    catalog: &Catalog,
    problems: &mut Vec<Problem>,
) -> Option<Arc<Source>> {
    let count = problems.len();
    let (name, bytes) = base_file::read(overlay, extends).map_err(|problem| problems.push(problem)).ok()?;
    let base = redacted_source(&name, &bytes, catalog, problems)?;
    let document = parse(&base, problems)?;
    problems.extend(base_file::nesting_problem(&base, document.get_ref()));
    (problems.len() == count).then(|| Arc::clone(&base))
}

/// Decodes a file and redacts its literal secrets, each of which adds a problem.
fn redacted_source(
    name: &str,
    bytes: &[u8],
    catalog: &Catalog,
    problems: &mut Vec<Problem>,
) -> Option<Arc<Source>> {
    let text = decode(name, bytes).map_err(|problem| problems.push(problem)).ok()?;
    let (text, found) = literal_secrets::redact(text);
    let source = Source::new(name, text);
    if let Some(problem) = check_line_lengths(&source) {
        problems.push(problem);
        return None;
    }
    for secret in found.into_iter().take(MAX_PROBLEMS) {
        let message = format!("`{}` contains a literal secret", secret.key);
        problems.push(
            Problem::error(&source, "HAC-E060", secret.span.clone(), message)
                .help(secret.help(catalog.schema())),
        );
    }
    Some(source)
}

fn parse<'s>(source: &'s Arc<Source>, problems: &mut Vec<Problem>) -> Option<Spanned<DeTable<'s>>> {
    let parsed = syntax::document(source).and_then(|document| match fatal_problem(source, &document) {
        Some(problem) => Err(problem),
        None => Ok(document),
    });
    // The redaction of an unquoted secret can be the cause of a syntax error.
    let secrets = literal_secret_lines(source, problems);
    let is_new = |problem: &Problem| !secrets.contains(&line(source, start(problem)));
    parsed.map_err(|problem| problems.extend(Some(problem).filter(is_new))).ok()
}

fn decode<'b>(name: &str, bytes: &'b [u8]) -> Result<&'b str, Problem> {
    if bytes.len() as u64 > MAX_FILE_BYTES {
        let source = Source::new(name, "");
        return Err(Problem::error(&source, "HAC-E005", 0..0, "the file exceeds the size limit of 1 MiB")
            .help("check that this is the right file; an inventory of 1000 nodes is about 100 KiB"));
    }
    syntax::decode(name, bytes)
}

/// Returns an error if the document is empty or exceeds a size limit, in which case reading stops.
fn fatal_problem(source: &Arc<Source>, document: &Spanned<DeTable<'_>>) -> Option<Problem> {
    if document.get_ref().is_empty() {
        let message = format!(
            "{} is empty; an inventory needs [cluster], [network] and one [[node]] per machine",
            source.name
        );
        return Some(
            Problem::error(source, "HAC-E006", 0..0, message)
                .help("delete the file, and write a first inventory with `hacluster init`"),
        );
    }
    let too_many =
        |location: Range<usize>, message: String| Problem::error(source, "HAC-E005", location, message);
    if let Some(DeValue::Array(nodes)) = document.get_ref().get("node").map(Spanned::get_ref)
        && let Some(node) = nodes.get(MAX_NODES)
    {
        let problem = too_many(node.span(), format!("the file exceeds the limit of {MAX_NODES} nodes"));
        return Some(problem.help("split the inventory into several clusters"));
    }
    let (name, location) = find_oversized(document.get_ref(), "the file", 0)?;
    let problem = too_many(location, format!("{name} exceeds the limit of {MAX_ENTRIES} entries"));
    Some(problem.help("check that this is the right file, and remove the excess entries"))
}

/// Finds a table or list with too many entries, and returns its name and the span of the first excess entry.
fn find_oversized(table: &DeTable<'_>, name: &str, depth: usize) -> Option<(String, Range<usize>)> {
    if let Some((key, _)) = table.iter().map(|(key, value)| (key.span(), value)).nth(MAX_ENTRIES) {
        return Some((name.to_owned(), key));
    }
    // The depth is limited because no valid inventory nests tables that deeply.
    let below = |name: &str, value: &Spanned<DeValue<'_>>| match value.get_ref() {
        DeValue::Table(table) if depth < 4 => find_oversized(table, &format!("[{name}]"), depth + 1),
        DeValue::Array(items) => match items.get(MAX_ENTRIES) {
            Some(item) => Some((format!("the list `{name}`"), item.span())),
            None => items.iter().find_map(|item| match item.get_ref() {
                DeValue::Table(table) if depth < 4 => {
                    find_oversized(table, &format!("[[{name}]]"), depth + 1)
                }
                _ => None,
            }),
        },
        _ => None,
    };
    table.iter().find_map(|(key, value)| below(key.get_ref(), value))
}

/// Rejects overlong lines, because later stages scan the whole line for each problem.
fn check_line_lengths(source: &Arc<Source>) -> Option<Problem> {
    let (at, line) = line_indices(&source.text).find(|(_, line)| line.len() > MAX_LINE_BYTES)?;
    let message = format!("a line is {} bytes long; the limit is {MAX_LINE_BYTES}", line.len());
    let problem = Problem::error(source, "HAC-E005", at..at, message);
    Some(problem.help("check that this is the right file, and put each key and list item on its own line"))
}

fn model(
    purpose: Purpose,
    source: &Arc<Source>,
    document: &Spanned<DeTable<'_>>,
    catalog: &'static Catalog,
    upgrade: Upgrade,
    mut problems: Vec<Problem>,
) -> (Option<Inventory>, Vec<Problem>) {
    let mut reader = Reader::new(source, catalog.schema());
    let mut tables = Tables::read(document, catalog, &mut reader);
    if purpose != Purpose::OtherRegion {
        tables.other_regions = read_other_regions(&source.name, &tables);
        tables.app_files = read_app_files(Path::new(&source.name), &tables);
    }
    resolve_layout(&mut tables, &reader.spans);
    let read = Inventory {
        tables,
        spans: reader.spans,
        source: Arc::clone(source),
        warnings: Vec::new(),
        open_choices: Vec::new(),
        upgrade,
        hosts: OnceLock::new(),
    };

    let secrets: Vec<usize> = literal_secret_lines(source, &problems);
    let reported = reader.problems.iter().chain(&problems).map(|problem| problem.location().span);
    let invalid_spans: Vec<Range<usize>> = reported.chain(reader.incomplete).collect();
    let visible = |problem: &Problem| !secrets.contains(&line(source, start(problem)));
    let typed = reader.problems.into_iter().filter(visible);
    let skips_rules = reader.misnamed || purpose == Purpose::OtherRegion;
    let mut checked = if skips_rules { Vec::new() } else { RULES(&read) };
    // A process repeats the problems of the values that it inherits.
    let mut seen = std::collections::HashSet::new();
    checked.retain(|one| {
        seen.insert((one.code, without_indices(&one.message), one.labels.clone(), one.help.clone()))
    });
    // Drop validation errors about values that already have an error.
    checked.retain(|problem| {
        visible(problem) && !problem.labels.iter().any(|(span, _)| invalid_spans.contains(span))
    });
    problems.extend(typed.map(|problem| suggest_host_name(problem, &read)));
    use_free_addresses(&mut problems, &read);
    problems.extend(rule_problems(purpose, checked, &problems, &read));
    (Some(read), problems)
}

/// Fills in the defaults that depend on the nodes' roles and the applications' files.
fn resolve_layout(tables: &mut Tables, spans: &Spans) {
    let hosts = hosts(tables);
    replication::resolve(tables.built_in_mut(), &hosts, spans);
    place_replicas(tables, &hosts, spans);
    tables.built_in_mut().postgres.user = rotation::users_with_defaults(tables);
}

/// Returns the problems in `found` that do not follow from the `earlier` ones, each with its fix.
fn rule_problems(
    purpose: Purpose,
    found: Vec<Problem>,
    earlier: &[Problem],
    read: &Inventory,
) -> Vec<Problem> {
    if purpose != Purpose::Own {
        return found;
    }
    let check = |text: &str| read_for(Purpose::Repaired, &read.source.name, text.as_bytes(), read.catalog).1;
    follow_on::independent(found, earlier, read, check)
        .into_iter()
        .map(|p| rule_fix::with_fix(p, read))
        .collect()
}

fn literal_secret_lines(source: &Source, problems: &[Problem]) -> Vec<usize> {
    let secrets =
        problems.iter().filter(|problem| problem.code == "HAC-E060" && problem.source.name == source.name);
    secrets.map(|problem| line(source, start(problem))).collect()
}

fn start(problem: &Problem) -> usize {
    problem.labels.first().map_or(0, |(span, _)| span.start)
}

fn line(source: &Source, offset: usize) -> usize {
    source.line_column(offset).0
}
