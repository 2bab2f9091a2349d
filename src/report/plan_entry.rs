//! One entry in a rendered plan, which combines identical actions on several hosts.

use super::plan::{ActionKind, PlannedAction};
use super::sanitize::{sanitize_line, sanitize_text};
use super::stored_terms::{display_field_name, display_field_value};
use super::text::{pluralize, push_line};
use super::ui::OutputStyle;
use crate::playbook::resource::{EFFECTIVE_SETTINGS_FIELD, FieldChange, describe_differences};

/// The placeholder for the host name in an entry that covers several hosts.
pub(super) const HOST_PLACEHOLDER: &str = "<node>";

/// An action together with all hosts on which it is identical.
pub(super) struct PlanEntry<'a> {
    pub(super) action: &'a PlannedAction,
    pub(super) hosts: Vec<&'a str>,
    /// The label, with the host name replaced by [`HOST_PLACEHOLDER`].
    label: String,
    reason: String,
    /// The formatted text of each field that is displayed.
    pub(super) fields: Vec<String>,
    /// The number of lines of a new file. It is set only in verbose mode.
    lines: Option<usize>,
    /// The diff that the text displays.
    diff: Option<&'a str>,
}

impl<'a> PlanEntry<'a> {
    fn new(action: &'a PlannedAction, verbose: bool) -> Self {
        let fields = action.fields.iter().filter(|field| verbose || is_shown_by_default(action.sign, field));
        Self {
            action,
            hosts: vec![&action.host],
            label: replace_host_name(&action.label, &action.host),
            reason: replace_host_name(&action.reason, &action.host),
            fields: fields.map(|field| field_text(action.sign, field)).collect(),
            lines: action.lines.filter(|_| verbose),
            diff: action.diff.as_deref().filter(|_| verbose || !action.is_built_in_script),
        }
    }

    /// Merges actions that look the same on several hosts into one entry each.
    pub(super) fn merge_actions(
        actions: impl Iterator<Item = &'a PlannedAction>,
        verbose: bool,
    ) -> Vec<Self> {
        let mut entries: Vec<Self> = Vec::new();
        for action in actions {
            let entry = Self::new(action, verbose);
            match entries.iter_mut().find(|other| other.is_equivalent(&entry)) {
                Some(other) => other.hosts.push(&action.host),
                None => entries.push(entry),
            }
        }
        entries
    }

    fn is_equivalent(&self, other: &Self) -> bool {
        let (one, two) = (self.action, other.action);
        // Compare the labels first for speed, because most entries differ in their label.
        self.label == other.label
            && self.reason == other.reason
            && (one.sign, self.lines) == (two.sign, other.lines)
            && one.diff == two.diff
            && self.fields == other.fields
    }

    /// Returns the label to display. It contains the real host name if the entry has only one host.
    pub(super) fn label(&self) -> String {
        sanitize_line(if self.hosts.len() > 1 { &self.label } else { &self.action.label })
    }

    /// Returns the reason to display, or an empty string if the resource is simply new.
    pub(super) fn reason(&self) -> String {
        match self.action {
            action if action.is_first_apply() => String::new(),
            action => sanitize_line(if self.hosts.len() > 1 { &self.reason } else { &action.reason }),
        }
    }

    /// Renders the entry. `hosts` is the formatted list of its hosts.
    pub(super) fn text(&self, hosts: &str, paint: OutputStyle) -> String {
        let action = self.action;
        let once = if action.is_run_once() { "once, " } else { "" };
        let lines = self.lines.map_or_default(|lines| format!(", {}", pluralize(lines, "line")));
        let reason = match self.reason() {
            none if none.is_empty() => none,
            reason => format!(" ({reason})"),
        };
        let mut text = format!(
            "  {} {}{}{lines}, {once}on {hosts}{}\n",
            action_symbol(action.sign, paint),
            self.label(),
            action_phrase(action.sign),
            paint.dim(&reason)
        );
        text = paint.wrap(&text);
        for field in &self.fields {
            push_line(&mut text, &format!("      {field}"));
        }
        for line in self.diff.unwrap_or_default().lines() {
            push_line(&mut text, &format!("      {}", color_diff_line(&sanitize_text(line), paint)));
        }
        text
    }
}

/// Replaces each whole-word occurrence of `host` in `text` with [`HOST_PLACEHOLDER`].
pub(super) fn replace_host_name(text: &str, host: &str) -> String {
    let mut replaced = String::new();
    let mut rest = text;
    while let Some(at) = rest.find(host).filter(|_| !host.is_empty()) {
        let (before, after) = (&rest[..at], &rest[at + host.len()..]);
        let is_word = !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric);
        replaced.push_str(before);
        replaced.push_str(if is_word { HOST_PLACEHOLDER } else { host });
        rest = after;
    }
    replaced + rest
}

pub(super) fn action_symbol(sign: ActionKind, paint: OutputStyle) -> String {
    match sign {
        ActionKind::Add => paint.green("+"),
        ActionKind::Change | ActionKind::Restart | ActionKind::Reload => paint.yellow("~"),
        ActionKind::Replace => format!("{}/{}", paint.red("-"), paint.green("+")),
        ActionKind::Remove => paint.red("-"),
        ActionKind::Forget => paint.cyan("."),
        ActionKind::Later => paint.cyan("?"),
        ActionKind::Unreadable | ActionKind::Refused | ActionKind::InTheWay => paint.red("!"),
    }
}

pub(super) fn action_phrase(sign: ActionKind) -> &'static str {
    match sign {
        ActionKind::Restart => " will restart",
        ActionKind::Reload => " will reload",
        ActionKind::Replace => " must be replaced",
        ActionKind::Unreadable => " could not be read",
        ActionKind::Refused => " is blocked",
        ActionKind::InTheWay => " already exists and is unmanaged",
        ActionKind::Forget => " will be left in place and no longer managed",
        _ => "",
    }
}

/// Returns whether a field is displayed without `--verbose`. All fields of a changed or removed resource are
/// displayed. A new resource shows only its `start` and `replaces` fields.
fn is_shown_by_default(sign: ActionKind, field: &FieldChange) -> bool {
    match sign {
        ActionKind::Change | ActionKind::Replace | ActionKind::Remove | ActionKind::InTheWay => true,
        ActionKind::Add => matches!(field.name.as_str(), "start" | "replaces"),
        _ => false,
    }
}

fn field_text(sign: ActionKind, field: &FieldChange) -> String {
    let shown = |value: &str| {
        if value.is_empty() { "(none)".to_owned() } else { sanitize_line(&display_field_value(value)) }
    };
    let name = display_field_name(&field.name);
    if field.name == EFFECTIVE_SETTINGS_FIELD {
        let clauses: Vec<String> =
            describe_differences(&field.from, &field.to).iter().map(|clause| sanitize_line(clause)).collect();
        return format!("{name}: {}", clauses.join("\n                          "));
    }
    if sign == ActionKind::Add || field.from.is_empty() {
        return format!("{name} = {}", shown(&field.to));
    }
    format!("{name}: {} -> {}", shown(&field.from), shown(&field.to))
}

pub(super) fn color_diff_line(line: &str, paint: OutputStyle) -> String {
    match line.chars().next() {
        Some('+') => paint.green(line),
        Some('-') => paint.red(line),
        Some('@') => paint.cyan(line),
        _ => line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn host_name_is_replaced_only_as_a_whole_word() {
        let replace = |text| super::replace_host_name(text, "node1");
        assert_eq!(replace("etcd-node1.env, node11/x:node1"), "etcd-<node>.env, node11/x:<node>");
    }
}
