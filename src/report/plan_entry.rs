//! One entry in a rendered plan, which combines identical actions on several hosts.

use super::clean::{clean, clean_line};
use super::page::{count, put};
use super::plan::{Action, Sign};
use super::ui::Paint;
use crate::resource::{Field, IN_FORCE, differences};

/// The placeholder for the host name in an entry that covers several hosts.
pub(super) const HOST: &str = "<node>";

/// An action together with all hosts on which it is identical.
pub(super) struct Entry<'a> {
    pub(super) action: &'a Action,
    pub(super) hosts: Vec<&'a str>,
    /// The label, with the host name replaced by [`HOST_PLACEHOLDER`].
    label: String,
    reason: String,
    /// The formatted text of each field that is displayed.
    pub(super) fields: Vec<String>,
    /// The number of lines of a new file, in verbose mode only.
    lines: Option<usize>,
}

impl<'a> Entry<'a> {
    fn new(action: &'a Action, verbose: bool) -> Self {
        let fields = action.fields.iter().filter(|field| verbose || notable(action.sign, field));
        Self {
            action,
            hosts: vec![&action.host],
            label: general(&action.label, &action.host),
            reason: general(&action.reason, &action.host),
            fields: fields.map(|field| field_text(action.sign, field)).collect(),
            lines: action.lines.filter(|_| verbose),
        }
    }

    /// Merges actions that look the same on several hosts into one entry each.
    pub(super) fn all(actions: impl Iterator<Item = &'a Action>, verbose: bool) -> Vec<Self> {
        let mut entries: Vec<Self> = Vec::new();
        for action in actions {
            let entry = Self::new(action, verbose);
            match entries.iter_mut().find(|other| other.is_like(&entry)) {
                Some(other) => other.hosts.push(&action.host),
                None => entries.push(entry),
            }
        }
        entries
    }

    fn is_like(&self, other: &Self) -> bool {
        let (one, two) = (self.action, other.action);
        // Compare the labels first, because they distinguish most entries.
        self.label == other.label
            && self.reason == other.reason
            && (one.sign, self.lines) == (two.sign, other.lines)
            && one.diff == two.diff
            && self.fields == other.fields
    }

    /// Returns the label to display. It contains the real host name if the entry has only one host.
    pub(super) fn label(&self) -> String {
        clean_line(if self.hosts.len() > 1 { &self.label } else { &self.action.label })
    }

    /// Returns the reason to display, or an empty string if the resource is simply new.
    pub(super) fn reason(&self) -> String {
        match self.action {
            action if action.is_first() => String::new(),
            action => clean_line(if self.hosts.len() > 1 { &self.reason } else { &action.reason }),
        }
    }

    /// Renders the entry. `hosts` is the formatted list of its hosts.
    pub(super) fn text(&self, on: &str, paint: Paint) -> String {
        let action = self.action;
        let once = if action.is_once() { "once, " } else { "" };
        let lines = self.lines.map(|lines| format!(", {}", count(lines, "line"))).unwrap_or_default();
        let reason = match self.reason() {
            none if none.is_empty() => none,
            reason => format!(" ({reason})"),
        };
        let mut text = format!(
            "  {} {}{}{lines}, {once}on {on}{}\n",
            sign(action.sign, paint),
            self.label(),
            verb(action.sign),
            paint.dim(&reason)
        );
        for field in &self.fields {
            put(&mut text, &format!("      {field}"));
        }
        for line in action.diff.as_deref().unwrap_or_default().lines() {
            put(&mut text, &format!("      {}", diff_line(&clean(line), paint)));
        }
        text
    }
}

/// Replaces each whole-word occurrence of `host` in `text` with [`HOST_PLACEHOLDER`].
pub(super) fn general(text: &str, host: &str) -> String {
    let mut general = String::new();
    let mut rest = text;
    while let Some(at) = rest.find(host).filter(|_| !host.is_empty()) {
        let (before, after) = (&rest[..at], &rest[at + host.len()..]);
        let is_word = !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric);
        general.push_str(before);
        general.push_str(if is_word { HOST } else { host });
        rest = after;
    }
    general + rest
}

pub(super) fn sign(sign: Sign, paint: Paint) -> String {
    match sign {
        Sign::Add => paint.green("+"),
        Sign::Change | Sign::Restart | Sign::Reload => paint.yellow("~"),
        Sign::Replace => format!("{}/{}", paint.red("-"), paint.green("+")),
        Sign::Remove => paint.red("-"),
        Sign::Forget => paint.cyan("."),
        Sign::Later => paint.cyan("?"),
        Sign::Unreadable | Sign::Refused | Sign::InTheWay => paint.red("!"),
    }
}

pub(super) fn verb(sign: Sign) -> &'static str {
    match sign {
        Sign::Restart => " will restart",
        Sign::Reload => " will reload",
        Sign::Replace => " must be replaced",
        Sign::Unreadable => " could not be read",
        Sign::Refused => " is blocked",
        Sign::InTheWay => " already exists and is unmanaged",
        Sign::Forget => " will be left in place and no longer managed",
        _ => "",
    }
}

/// Returns whether a field is displayed without verbose mode. Changed values are, as are the
/// `start` and `replaces` fields of a new resource.
fn notable(sign: Sign, field: &Field) -> bool {
    match sign {
        Sign::Change | Sign::Replace | Sign::Remove | Sign::InTheWay => true,
        Sign::Add => matches!(field.name.as_str(), "start" | "replaces"),
        _ => false,
    }
}

fn field_text(sign: Sign, field: &Field) -> String {
    let shown = |value: &str| if value.is_empty() { "(none)".to_owned() } else { clean_line(value) };
    if field.name == IN_FORCE {
        let clauses: Vec<String> =
            differences(&field.from, &field.to).iter().map(|clause| clean_line(clause)).collect();
        return format!("effective settings: {}", clauses.join("\n                          "));
    }
    if sign == Sign::Add || field.from.is_empty() {
        return format!("{} = {}", field.name, shown(&field.to));
    }
    let pending = field.from.strip_prefix("owes a ").map(|action| format!("pending {action}"));
    format!("{}: {} -> {}", field.name, shown(pending.as_ref().unwrap_or(&field.from)), shown(&field.to))
}

pub(super) fn diff_line(line: &str, paint: Paint) -> String {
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
    fn a_host_is_named_only_by_whole_words() {
        let general = |text| super::general(text, "node1");
        assert_eq!(general("etcd-node1.env, node11/x:node1"), "etcd-<node>.env, node11/x:<node>");
    }
}
