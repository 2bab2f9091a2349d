//! Renders the new resources of a plan compactly, as rows of names.

use super::clean::clean_line;
use super::page::put;
use super::plan::Sign;
use super::plan_entry::{Entry, sign};
use super::ui::Paint;

/// The line width to use if the output is not a terminal.
const COLUMNS: usize = 100;

/// The new resources of one kind on one set of hosts.
struct Row<'a> {
    hosts: Vec<&'a str>,
    sign: Sign,
    kind: String,
    names: Vec<String>,
}

#[derive(Default)]
pub(super) struct First<'a> {
    rows: Vec<Row<'a>>,
}

impl<'a> First<'a> {
    /// Splits `entries` into those that can be listed by name alone and the rest. A new resource
    /// that would be alone in the list for its hosts stays with the rest.
    pub(super) fn split(entries: Vec<Entry<'a>>) -> (Self, Vec<Entry<'a>>) {
        let new: Vec<Vec<&str>> =
            entries.iter().filter(|entry| is_plain(entry)).map(|entry| entry.hosts.clone()).collect();
        let goes = |entry: &Entry<'_>| {
            let beside = new.iter().filter(|hosts| **hosts == entry.hosts).count();
            let later = entry.action.sign == Sign::Later && beside > 0;
            !entry.action.is_once() && (later || is_plain(entry) && beside > 1)
        };
        let (plain, rest): (Vec<_>, Vec<_>) = entries.into_iter().partition(goes);
        let mut first = Self::default();
        for entry in plain {
            first.add(entry);
        }
        (first, rest)
    }

    fn add(&mut self, entry: Entry<'a>) {
        let label = entry.label();
        let (kind, name) = label.split_once(':').unwrap_or(("", &label));
        let fields = entry.fields.join(", ");
        let name = if fields.is_empty() { name.to_owned() } else { format!("{name} ({fields})") };
        let (sign, hosts) = (entry.action.sign, entry.hosts);
        match self.rows.iter_mut().find(|row| row.sign == sign && row.kind == kind && row.hosts == hosts) {
            Some(row) => row.names.push(name),
            None => self.rows.push(Row { hosts, sign, kind: kind.to_owned(), names: vec![name] }),
        }
    }

    /// Renders the rows under a heading for each set of hosts. `format_hosts` formats a list of
    /// host names.
    pub(super) fn text(&self, on: impl Fn(&[&str]) -> String, paint: Paint) -> String {
        let width = self.rows.iter().map(|row| row.kind.len()).max().unwrap_or_default();
        let room = paint.columns.unwrap_or(COLUMNS).saturating_sub(8 + width);
        let between = format!("\n{}", " ".repeat(8 + width));
        let mut text = String::new();
        for (at, first) in self.rows.iter().enumerate() {
            if self.rows[..at].iter().any(|before| before.hosts == first.hosts) {
                continue;
            }
            put(&mut text, &format!("  on {}:", on(&first.hosts)));
            for row in self.rows.iter().filter(|row| row.hosts == first.hosts) {
                let lead = format!("    {} {:width$}  ", sign(row.sign, paint), row.kind);
                put(&mut text, &(lead + &filled(&row.names, room).join(&between)));
            }
        }
        text
    }
}

/// Returns whether the entry is a new resource that its name describes sufficiently.
fn is_plain(entry: &Entry<'_>) -> bool {
    entry.action.is_first() && entry.action.diff.is_none() && !matches!(entry.action.sign, Sign::Unreadable)
}

/// Joins `names` with commas and wraps them into lines of at most `width` characters.
fn filled(names: &[String], room: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for (index, name) in names.iter().enumerate() {
        let comma = if index + 1 < names.len() { "," } else { "" };
        let name = format!("{}{comma}", clean_line(name));
        let last = lines.len() - 1;
        let line = &mut lines[last];
        if line.is_empty() {
            line.push_str(&name);
        } else if line.chars().count() + 1 + name.chars().count() <= room {
            line.push(' ');
            line.push_str(&name);
        } else {
            lines.push(name);
        }
    }
    lines
}
