//! Owns finding literal secrets in a text and starring them out, before any
//! other part sees it. Must not know TOML's grammar: broken files have secrets too.

use std::ops::Range;

use super::catalog::Catalog;
use super::literal::{texts, value_span};
use super::schema::Schema;
use crate::redact::{self, Redactor, is_secret_name};

/// A literal secret: the key it stands at, and the range that was starred out.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Found {
    pub(super) key: String,
    pub(super) span: Range<usize>,
    /// The table of the file it stands in; empty inside a longer text.
    table: String,
}

impl Found {
    pub(super) fn help(&self, schema: &Schema) -> String {
        if self.table.is_empty() {
            return "leave it out of this text; hacluster keeps secrets beside the inventory".to_owned();
        }
        if schema.keys(&self.table).iter().any(|key| key.name == self.key && key.expects.contains("://")) {
            return format!("write {} = \"secret://name\"; `hacluster secrets` keeps its value", self.key);
        }
        "remove it; hacluster makes its secrets itself and `hacluster secrets` keeps them".to_owned()
    }
}

/// The text with every literal secret replaced by as many stars: also of other files, and
/// of one that was redacted before.
pub fn redacted(text: &str) -> String {
    redact(text).0
}

/// The same, and what was found.
pub(super) fn redact(text: &str) -> (String, Vec<Found>) {
    let mut found = Vec::new();
    let mut hidden = Vec::new();
    private_keys(text, &mut found);
    let (mut start, mut table, mut redactor) = (0, "?", Redactor::default());
    let mut listed = Listed(0, true);
    for line in text.split_inclusive('\n') {
        let place = start..start + line.len();
        start = place.end;
        if line.trim_start().starts_with('[') {
            table = line.trim().trim_matches(['[', ']']);
        }
        hidden.extend(
            not_read(&mut redactor, line).map(|span| place.start + span.start..place.start + span.end),
        );
        if !line.trim_start().starts_with('#') {
            assignments(text, place.clone(), table, &mut listed, &mut found);
            inside_strings(text, place, &mut found);
        }
    }
    let mut bytes = text.as_bytes().to_vec();
    for span in found.iter().map(|found| &found.span).chain(&hidden) {
        for byte in &mut bytes[span.clone()] {
            if *byte != b'\n' && *byte != b'\r' {
                *byte = b'*';
            }
        }
    }
    // Whole characters became stars, so the text is still UTF-8.
    let redacted = String::from_utf8(bytes).unwrap_or_default();
    (redacted, found)
}

/// What is no value of the file and yet shown with it: in a comment, or written with
/// `:` in the place of `=`, then also on the lines below.
fn not_read(redactor: &mut Redactor, line: &str) -> impl Iterator<Item = Range<usize>> + use<> {
    let mut quote = None;
    let mark = line.char_indices().find(|(_, c)| match (quote, c) {
        (None, '#') => true,
        (None, '"' | '\'') => {
            quote = Some(*c);
            false
        }
        (Some(open), c) if open == *c => {
            quote = None;
            false
        }
        _ => false,
    });
    let (code, comment) = line.trim_end().split_at(mark.map_or(line.trim_end().len(), |(at, _)| at));
    let behind = redact::find_secret_span(comment).map(|span| code.len() + span.start..code.len() + span.end);
    let code = (redactor.is_inside_secret() || !code.contains('='))
        .then(|| redactor.next_secret_span(code))
        .flatten();
    code.into_iter().chain(behind)
}

fn private_keys(text: &str, found: &mut Vec<Found>) {
    let mut from = 0;
    while let Some(at) = text[from..].find("-----BEGIN ") {
        let start = from + at;
        let end = text[start..].find("-----END ").map_or(text.len(), |end| start + end);
        if text[start..end].lines().next().is_some_and(|line| line.contains("PRIVATE KEY")) {
            found.push(Found { key: "private key".to_owned(), span: start..end, table: String::new() });
        }
        from = end.max(start + 1);
    }
}

/// `password = "..."`, also in inline tables.
fn assignments(text: &str, line: Range<usize>, table: &str, listed: &mut Listed, found: &mut Vec<Found>) {
    for (at, _) in text[line.clone()].match_indices('=') {
        let equals = line.start + at;
        let before = text[line.start..equals].trim_end().trim_end_matches(['"', '\'']);
        let other = |(_, c): &(usize, char)| !c.is_alphanumeric() && *c != '_' && *c != '-';
        let key_start = before.char_indices().rev().find(other).map_or(0, |(at, c)| at + c.len_utf8());
        let key = &before[key_start..];
        if !is_secret_name(key) {
            continue;
        }
        let rest = &text[equals + 1..];
        let value = equals + 1 + (rest.len() - rest.trim_start_matches([' ', '\t']).len());
        if text[value..].starts_with(['[', '{']) && !text[value..].starts_with("{{") {
            if value >= listed.0 {
                self::listed(text, value..line.end, (key, table), listed, found);
            }
            continue;
        }
        if value < listed.0 && text[value..].starts_with(['"', '\'']) {
            continue;
        }
        let span = value_span(text, value, line.end);
        let content = &text[span.clone()];
        if !content.is_empty() && !content.starts_with("secret://") && !["true", "false"].contains(&content) {
            found.push(Found { key: key.to_owned(), span, table: table.to_owned() });
        }
    }
}

/// Up to where lists were read whole, and whether lists end at all: each is read once.
struct Listed(usize, bool);

/// Every text in the list or inline table that begins there, but for those whose key the
/// table has: `(its key, the table around it)`.
fn listed(
    text: &str,
    place: Range<usize>,
    (name, table): (&str, &str),
    listed: &mut Listed,
    found: &mut Vec<Found>,
) {
    let known = |key: &str| {
        Catalog::built_in()
            .schema()
            .tables()
            .any(|(table, keys)| table == name && keys.iter().any(|k| k.name == key))
    };
    let whole = listed.1.then(|| texts(text, place.start..text.len())).filter(|(_, end)| end.is_some());
    listed.1 = whole.is_some();
    let (inside, end) = whole.unwrap_or_else(|| texts(text, place.clone()));
    listed.0 = end.unwrap_or(place.end);
    for (key, span) in inside {
        if !text[span.clone()].starts_with("secret://") && !known(key) && !span.is_empty() {
            found.push(Found { key: name.to_owned(), span, table: table.to_owned() });
        }
    }
}

/// `password=...` in a connection string, `user:password@` in a URL.
fn inside_strings(text: &str, line: Range<usize>, found: &mut Vec<Found>) {
    let body = &text[line.clone()];
    for name in ["password=", "passwd=", "pwd="] {
        for (at, _) in body.match_indices(name) {
            let start = at + name.len();
            let end = body[start..]
                .find([' ', '\t', '\n', '\r', '"', '\'', '&'])
                .map_or(body.len(), |end| start + end);
            push(found, "password", line.start + start..line.start + end);
        }
    }
    for (at, _) in body.match_indices("AGE-SECRET-KEY-1") {
        let end = body[at..].find(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        push(found, "age key", line.start + at..line.start + end.map_or(body.len(), |end| at + end));
    }
    for (at, _) in body.match_indices("://") {
        let start = at + 3;
        let end =
            body[start..].find([' ', '\t', '\n', '\r', '"', '\'', '/']).map_or(body.len(), |end| start + end);
        let Some(login) = body[start..end].rfind('@') else { continue };
        if let Some(colon) = body[start..start + login].find(':') {
            push(found, "password", line.start + start + colon + 1..line.start + start + login);
        }
    }
}

/// Most secrets before one that are looked at for one that holds it.
const NEAR: usize = 64;

fn push(found: &mut Vec<Found>, key: &str, span: Range<usize>) {
    // What holds it stands before it: on its line, or a private key over several.
    let near = found.iter().rev().take(NEAR).chain(found.iter().take(NEAR));
    let known = near.into_iter().any(|other| other.span.start <= span.start && span.end <= other.span.end);
    if !span.is_empty() && !known {
        found.push(Found { key: key.to_owned(), span, table: String::new() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_starred_out_and_nothing_else_is() {
        let cases = [
            ("password = \"hunter2\"", "password = \"*******\""),
            ("password = \"hun\\\"ter2\" # x", "password = \"*********\" # x"),
            ("password = \"hunter2", "password = \"*******"),
            ("x = { api_key = 'hunter2', y = 1 }", "x = { api_key = '*******', y = 1 }"),
            ("token = hunter2", "token = *******"),
            ("password = \"secret://redis\"", "password = \"secret://redis\""),
            ("password_encryption = \"scram-sha-256\"", "password_encryption = \"scram-sha-256\""),
            ("conninfo = \"user=x password=hunter2\"", "conninfo = \"user=x password=*******\""),
            ("url = \"postgres://u:hunter2@h/db\"", "url = \"postgres://u:*******@h/db\""),
            ("recipients = [\"AGE-SECRET-KEY-1HUNTER2\"]", "recipients = [\"***********************\"]"),
            ("# password = \"example\"", "# password = *********"),
            ("port = 1 # pw: hunter2", "port = 1 # pw: *******"),
            ("api_key: hunter2", "api_key: *******"),
            ("pw = 'hunter2'", "pw = '*******'"),
            ("backup_key = \"hunter2\"", "backup_key = \"*******\""),
            ("address = \"fd00::1\" # the first", "address = \"fd00::1\" # the first"),
            ("password = \"\"\"hunter2\nmore\"\"\"", "password = \"\"\"*******\n****\"\"\""),
            ("passwords = [\"x1\", 'x2']", "passwords = [\"**\", '**']"),
            ("tokens = [\n  \"x1\",\n]\na = \"b\"", "tokens = [\n  \"**\",\n]\na = \"b\""),
            (
                "secrets = { a = \"x1\", recipients = [\"b\"] }",
                "secrets = { a = \"**\", recipients = [\"b\"] }",
            ),
            ("secret_id = \"x1\"\nPrivateKey = \"x1=\"", "secret_id = \"**\"\nPrivateKey = \"***\""),
            ("password:\n  x1=\nport: 1", "password:\n  ***\nport: 1"),
            ("password: \"{{ secret('redis') }}\"", "password: \"{{ secret('redis') }}\""),
            ("ключ_password = \"é\"", "ключ_password = \"**\""),
        ];
        for (text, expected) in cases {
            assert_eq!(redact(text).0, expected);
            assert_eq!(redacted(expected), expected, "twice is as good as once");
        }
    }
}
