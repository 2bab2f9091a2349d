//! The inventory formatter, which normalises spaces, quotes and blank lines, and aligns values.
//!
//! It works on the text alone: it does not use the schema or check that the text is valid TOML.

use super::literal::value_span;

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

/// Formats an inventory. Comments, the order of keys and the meaning of values are preserved.
pub fn format_inventory(text: &str) -> String {
    let mut rows: Vec<Row> = Vec::new();
    let mut rest = text.trim_start_matches('\u{feff}');
    while !rest.is_empty() {
        let (row, length) = Row::read(rest);
        rest = &rest[length..];
        push_row(&mut rows, row);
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
    /// Parses the first row of `text`, and returns it with its length in bytes.
    fn read(text: &str) -> (Self, usize) {
        let (mut at, mut depth, mut equals, mut comment) = (0, 0, None, None);
        while at < text.len() {
            let token = token(&text[at..]);
            match token {
                "\n" if depth == 0 => break,
                "[" | "{" => depth += 1,
                "]" | "}" => depth -= 1,
                "=" if depth == 0 && equals.is_none() => equals = Some(at),
                _ if depth == 0 && token.starts_with('#') => comment = Some(at),
                _ => {}
            }
            at += token.len();
        }
        let end = comment.unwrap_or(at);
        let row = Self {
            head: normalize_spacing(&text[..equals.unwrap_or(end)]),
            value: equals.map(|equals| normalize_spacing(&text[equals + 1..end])),
            comment: text[end..at].trim_end().to_owned(),
        };
        (row, text.len().min(at + 1))
    }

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

/// Returns the first token of `text`: a string, punctuation, whitespace, a comment or a bare word.
fn token(text: &str) -> &str {
    let is_punctuation = |c: char| "[]{},=\n".contains(c);
    let is_space = |c: char| c.is_whitespace() && c != '\n';
    let ends_word = |c: char| is_punctuation(c) || is_space(c) || "#\"'".contains(c);
    let length = match text.chars().next() {
        Some(quote @ ('"' | '\'')) => {
            let end = value_span(text, 0, text.find('\n').unwrap_or(text.len())).end;
            // A multi-line string may end with up to two quotes before its closing delimiter.
            let max_quotes = if text.starts_with("\"\"\"") || text.starts_with("'''") { 5 } else { 1 };
            end + text[end..].chars().take(max_quotes).take_while(|c| *c == quote).count()
        }
        Some('#') => text.find('\n').unwrap_or(text.len()),
        Some(c) if is_punctuation(c) => 1,
        Some(c) if is_space(c) => text.find(|c| !is_space(c)).unwrap_or(text.len()),
        _ => text.find(ends_word).unwrap_or(text.len()),
    };
    &text[..length.min(text.len())]
}

/// Normalises the spaces and quotes in a key or value. Multi-line values are left unchanged.
fn normalize_spacing(text: &str) -> String {
    let mut rest = text.trim();
    if rest.contains('\n') {
        return rest.to_owned();
    }
    let mut out = String::new();
    while !rest.is_empty() {
        let token = token(rest);
        rest = rest[token.len()..].trim_start();
        if matches!(token, "]" | "}") && out.ends_with(',') {
            out.pop();
        }
        let tight = out.is_empty()
            || out.ends_with(['[', '.'])
            || token.starts_with([']', ',', '.'])
            || (out.ends_with('{') && token == "}");
        if !tight {
            out.push(' ');
        }
        out.push_str(&normalize_quotes(token));
    }
    out
}

/// Converts `'text'` to `"text"` if both mean the same.
fn normalize_quotes(token: &str) -> String {
    let inside = token.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    match inside {
        Some(inside) if !inside.contains(['\'', '"', '\\']) => format!("\"{inside}\""),
        _ => token.to_owned(),
    }
}
