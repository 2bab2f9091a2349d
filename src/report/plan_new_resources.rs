//! Renders the new resources of a plan compactly, as rows of names.

use super::plan::ActionKind;
use super::plan_entry::{PlanEntry, action_symbol};
use super::sanitize::sanitize_line;
use super::text::push_line;
use super::ui::OutputStyle;

/// The line width to use if the output is not a terminal.
const DEFAULT_WIDTH: usize = 100;

/// The new resources of one kind on one set of hosts.
struct NewResourceRow<'a> {
    hosts: Vec<&'a str>,
    sign: ActionKind,
    kind: String,
    names: Vec<String>,
}

#[derive(Default)]
pub(super) struct NewResourceList<'a> {
    rows: Vec<NewResourceRow<'a>>,
}

impl<'a> NewResourceList<'a> {
    /// Splits `entries` into new resources that can be listed by name alone, and all other entries. A
    /// resource that would be the only name in the list for its hosts keeps its full entry.
    pub(super) fn split(entries: Vec<PlanEntry<'a>>) -> (Self, Vec<PlanEntry<'a>>) {
        let new: Vec<Vec<&str>> = entries
            .iter()
            .filter(|entry| is_name_sufficient(entry))
            .map(|entry| entry.hosts.clone())
            .collect();
        let is_listed = |entry: &PlanEntry<'_>| {
            let new_on_same_hosts = new.iter().filter(|hosts| **hosts == entry.hosts).count();
            let later = entry.action.sign == ActionKind::Later && new_on_same_hosts > 0;
            !entry.action.is_run_once() && (later || is_name_sufficient(entry) && new_on_same_hosts > 1)
        };
        let (plain, rest): (Vec<_>, Vec<_>) = entries.into_iter().partition(is_listed);
        let mut list = Self::default();
        for entry in plain {
            list.add(entry);
        }
        (list, rest)
    }

    fn add(&mut self, entry: PlanEntry<'a>) {
        let label = entry.label();
        let (kind, name) = label.split_once(':').unwrap_or(("", &label));
        let fields = entry.fields.join(", ");
        let name = if fields.is_empty() { name.to_owned() } else { format!("{name} ({fields})") };
        let (sign, hosts) = (entry.action.sign, entry.hosts);
        match self.rows.iter_mut().find(|row| row.sign == sign && row.kind == kind && row.hosts == hosts) {
            Some(row) => row.names.push(name),
            None => self.rows.push(NewResourceRow { hosts, sign, kind: kind.to_owned(), names: vec![name] }),
        }
    }

    /// Renders the rows under a heading for each set of hosts. `format_hosts` formats a list of
    /// host names.
    pub(super) fn text(&self, format_hosts: impl Fn(&[&str]) -> String, paint: OutputStyle) -> String {
        let width = self.rows.iter().map(|row| row.kind.len()).max().unwrap_or_default();
        let available_width = paint.columns.unwrap_or(DEFAULT_WIDTH).saturating_sub(8 + width);
        let separator = format!("\n{}", " ".repeat(8 + width));
        let mut text = String::new();
        for (at, first) in self.rows.iter().enumerate() {
            if self.rows[..at].iter().any(|before| before.hosts == first.hosts) {
                continue;
            }
            push_line(&mut text, &format!("  on {}:", format_hosts(&first.hosts)));
            for row in self.rows.iter().filter(|row| row.hosts == first.hosts) {
                let lead = format!("    {} {:width$}  ", action_symbol(row.sign, paint), row.kind);
                push_line(&mut text, &(lead + &wrap_names(&row.names, available_width).join(&separator)));
            }
        }
        text
    }
}

/// Returns whether the entry is a new resource that can be listed by name alone, without details.
fn is_name_sufficient(entry: &PlanEntry<'_>) -> bool {
    entry.action.is_first_apply()
        && entry.action.diff.is_none()
        && !matches!(entry.action.sign, ActionKind::Unreadable)
}

/// Joins `names` with commas and wraps them into lines of at most `width` characters.
fn wrap_names(names: &[String], width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for (index, name) in names.iter().enumerate() {
        let comma = if index + 1 < names.len() { "," } else { "" };
        let name = format!("{}{comma}", sanitize_line(name));
        let last = lines.len() - 1;
        let line = &mut lines[last];
        if line.is_empty() {
            line.push_str(&name);
        } else if line.chars().count() + 1 + name.chars().count() <= width {
            line.push(' ');
            line.push_str(&name);
        } else {
            lines.push(name);
        }
    }
    lines
}
