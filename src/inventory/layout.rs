//! The inventory formatter, which normalises spaces, quotes and blank lines, and aligns values.
//!
//! `toml_edit` parses the file, and the rows are printed in the order of their spans. Printing the
//! document itself would regroup dotted keys. The formatter does not use the schema.

use std::collections::BTreeMap;
use std::ops::Range;

use toml_edit::{Document, Item, Key, Table, Value};

use crate::base::span::line_of;

/// The column at which trailing comments start, if the line is short enough.
const COMMENT_COLUMN: usize = 34;

/// One logical line. A multi-line value counts as one row, together with its key and comment.
#[derive(Debug, Default, PartialEq, Eq)]
struct Row {
    /// The key or table header.
    head: String,
    value: Option<String>,
    comment: String,
}

/// The headers and key-value pairs by the offset of their first line, each with the offset of its end.
type Statements = BTreeMap<usize, (Row, usize)>;

/// Formats an inventory. Comments, the order of keys and the meaning of values are preserved.
///
/// Text that is not valid TOML is not formatted.
pub fn format_inventory(text: &str) -> String {
    let text = crate::base::plain_file::without_bom(text);
    let Ok(document) = Document::parse(text) else { return text.to_owned() };
    let mut statements = Statements::new();
    collect_statements(text, document.as_item(), &mut statements);
    let (mut rows, mut start) = (Vec::new(), 0);
    while start < text.len() {
        // A line that starts no statement is blank or a comment.
        let (mut row, end) = statements.remove(&start).unwrap_or((Row::default(), start));
        let rest = text[end..].split('\n').next().unwrap_or_default();
        rest.trim().clone_into(&mut row.comment);
        push_row(&mut rows, row);
        start = end + rest.len() + 1;
    }
    if rows.last().is_some_and(Row::is_empty) {
        rows.pop();
    }
    let block = |one: &Row, next: &Row| one.value.is_some() && next.value.is_some();
    rows.chunk_by(block)
        .flat_map(|rows| {
            let width = rows.iter().map(|row| row.head.chars().count()).max().unwrap_or_default();
            rows.iter().map(move |row| row.text(width) + "\n")
        })
        .collect()
}

/// Appends `row` and normalises blank lines: one before each table and its leading comment, none between
/// a header and its first key, and never two in a row.
fn push_row(rows: &mut Vec<Row>, row: Row) {
    if row.is_empty() {
        if rows.last().is_some_and(|last| !last.is_empty()) {
            rows.push(row);
        }
        return;
    }
    if row.is_header() {
        let above = |is: fn(&Row) -> bool| rows.iter().rev().take_while(|row| is(row)).count();
        let (comments_start, leading_start) =
            (rows.len() - above(Row::is_comment), rows.len() - above(Row::is_leading_comment));
        if comments_start > 0 && !rows[comments_start - 1].is_empty() {
            rows.insert(leading_start, Row::default());
        }
    }
    if row.value.is_some()
        && matches!(&rows[..], [.., header, empty] if header.is_header() && empty.is_empty())
    {
        rows.pop();
    }
    rows.push(row);
}

impl Row {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn is_header(&self) -> bool {
        self.head.starts_with('[')
    }

    fn is_comment(&self) -> bool {
        self.head.is_empty() && !self.comment.is_empty()
    }

    /// Returns true for a comment that describes what follows, as opposed to a commented-out key.
    fn is_leading_comment(&self) -> bool {
        let key = |text: &str| toml::from_str::<toml::Table>(text).is_ok_and(|table| !table.is_empty());
        self.is_comment() && !key(self.comment.trim_start_matches('#'))
    }

    /// Renders the row. `width` is the length of the longest key in the row's block.
    fn text(&self, width: usize) -> String {
        let Self { head, value, comment } = self;
        let mut text =
            value.as_ref().map_or_else(|| head.clone(), |value| format!("{head:width$} = {value}"));
        if !text.is_empty() && !comment.is_empty() {
            let used = text.lines().last().unwrap_or_default().chars().count();
            text.push_str(&" ".repeat(COMMENT_COLUMN.saturating_sub(used).max(2)));
        }
        text + comment
    }
}

/// Adds the table headers and key-value pairs in `item` to `statements`.
fn collect_statements(text: &str, item: &Item, statements: &mut Statements) {
    match item {
        Item::Table(table) => collect_table(text, table, ("[", "]"), statements),
        Item::ArrayOfTables(tables) => {
            for table in tables {
                collect_table(text, table, ("[[", "]]"), statements);
            }
        }
        Item::Value(value) => {
            let span = value.span().unwrap_or_default();
            let start = line_of(text, span.start).start;
            let head = format_key(text[start..span.start].trim_end().trim_end_matches('='));
            let row = Row { head, value: Some(format_value(text, value)), ..Row::default() };
            statements.insert(start, (row, span.end));
        }
        Item::None => {}
    }
}

fn collect_table(text: &str, table: &Table, (open, close): (&str, &str), statements: &mut Statements) {
    // The root table has an empty span. It has no header, and neither has a table that a dotted key implies.
    let header = table.span().filter(|span| !span.is_empty() && !table.is_implicit() && !table.is_dotted());
    if let Some(span) = header {
        let key = format_key(&text[span.start + open.len()..span.end - close.len()]);
        let row = Row { head: format!("{open}{key}{close}"), ..Row::default() };
        statements.insert(line_of(text, span.start).start, (row, span.end));
    }
    for (_, item) in table {
        collect_statements(text, item, statements);
    }
}

/// Normalises the spaces and quotes in a key, which may be dotted.
fn format_key(written: &str) -> String {
    let Ok(keys) = Key::parse(written.trim()) else { return written.trim().to_owned() };
    keys.iter().map(|key| normalize_quotes(&key.display_repr())).collect::<Vec<_>>().join(".")
}

/// Normalises the spaces and quotes in a value. Multi-line values are left unchanged.
fn format_value(text: &str, value: &Value) -> String {
    let source = |span: Option<Range<usize>>| &text[span.unwrap_or_default()];
    let written = source(value.span());
    match value {
        _ if written.contains('\n') => written.to_owned(),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(|item| format_value(text, item)).collect();
            format!("[{}]", items.join(", "))
        }
        Value::InlineTable(table) if table.is_empty() => "{}".to_owned(),
        Value::InlineTable(table) => {
            let mut entries = table.get_values();
            entries.sort_by_key(|(_, value)| value.span().map(|span| span.start));
            let entry = |(path, value): (Vec<&Key>, &Value)| {
                let path: Vec<String> = path.iter().map(|key| normalize_quotes(source(key.span()))).collect();
                format!("{} = {}", path.join("."), format_value(text, value))
            };
            format!("{{ {} }}", entries.into_iter().map(entry).collect::<Vec<_>>().join(", "))
        }
        _ => normalize_quotes(written),
    }
}

/// Converts `'text'` to `"text"` if both mean the same.
fn normalize_quotes(token: &str) -> String {
    let inside = token.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    match inside {
        Some(inside) if !inside.contains(['\'', '"', '\\']) => format!("\"{inside}\""),
        _ => token.to_owned(),
    }
}
