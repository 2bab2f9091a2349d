//! Renders the new resources of a plan compactly, as rows of names.

use super::plan::ActionKind;
use super::plan_entry::{PlanEntry, action_symbol};
use super::sanitize::sanitize_line;
use super::text::{group_in_order, push_line};
use super::ui::OutputStyle;

/// The line width to use if the output is not a terminal.
const DEFAULT_WIDTH: usize = 100;

/// Splits `entries` into new resources that can be listed by name alone, and all other entries. A
/// resource that would be the only name in the list for its hosts keeps its full entry.
pub(super) fn split_new_resources(entries: Vec<PlanEntry<'_>>) -> (Vec<PlanEntry<'_>>, Vec<PlanEntry<'_>>) {
    let new: Vec<Vec<&str>> =
        entries.iter().filter(|entry| is_name_sufficient(entry)).map(|entry| entry.hosts.clone()).collect();
    let is_listed = |entry: &PlanEntry<'_>| {
        let new_on_same_hosts = new.iter().filter(|hosts| **hosts == entry.hosts).count();
        let later = entry.action.sign == ActionKind::Later && new_on_same_hosts > 0;
        !entry.action.is_run_once() && (later || is_name_sufficient(entry) && new_on_same_hosts > 1)
    };
    entries.into_iter().partition(is_listed)
}

/// Renders a heading for each set of hosts, and below it one row for each kind. `format_hosts` formats a
/// list of host names.
pub(super) fn new_resources_text(
    entries: &[PlanEntry<'_>],
    format_hosts: impl Fn(&[&str]) -> String,
    paint: OutputStyle,
) -> String {
    let width = entries.iter().map(|entry| kind_and_name(entry).0.len()).max().unwrap_or_default();
    let available_width = paint.columns.unwrap_or(DEFAULT_WIDTH).saturating_sub(8 + width);
    let separator = format!("\n{}", " ".repeat(8 + width));
    let mut text = String::new();
    for (hosts, on_hosts) in group_in_order(entries, |entry| entry.hosts.as_slice()) {
        push_line(&mut text, &format!("  on {}:", format_hosts(hosts)));
        let rows = group_in_order(on_hosts, |entry| (entry.action.sign, kind_and_name(entry).0));
        for ((sign, kind), row) in rows {
            let names: Vec<String> = row.into_iter().map(|entry| kind_and_name(entry).1).collect();
            let lead = format!("    {} {kind:width$}  ", action_symbol(sign, paint));
            push_line(&mut text, &(lead + &wrap_names(&names, available_width).join(&separator)));
        }
    }
    text
}

/// Returns the kind of the entry's resource, and its name followed by the displayed fields.
fn kind_and_name(entry: &PlanEntry<'_>) -> (String, String) {
    let label = entry.label();
    let (kind, name) = label.split_once(':').unwrap_or(("", &label));
    let fields = entry.fields.join(", ");
    (kind.to_owned(), if fields.is_empty() { name.to_owned() } else { format!("{name} ({fields})") })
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
