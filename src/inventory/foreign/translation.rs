//! The lines that replace a key of another tool, and the hint that shows them.

/// How well a translation keeps the meaning, best first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::inventory) enum Quality {
    #[default]
    Equivalent,
    Guess,
    /// The key is known, but the written value does not fit it.
    Example,
    /// The table already has the key.
    Redundant,
}

#[derive(Debug)]
pub(in crate::inventory) struct Line {
    pub(in crate::inventory) key: String,
    /// The value in TOML syntax.
    pub(super) value: String,
    /// The description of the key, if the value is not clear without it.
    pub(super) about: Option<&'static str>,
    /// The table that takes the line, if that is not the table of the original.
    pub(super) table: Option<String>,
}

/// The replacement of one key. Without lines, the key can be removed for the reason in `notes`.
#[derive(Debug, Default)]
pub(in crate::inventory) struct Translation {
    pub(in crate::inventory) lines: Vec<Line>,
    pub(super) notes: Vec<String>,
    pub(super) quality: Quality,
}

impl Translation {
    pub(super) fn line(key: &str, value: &str) -> Self {
        let line = Line { key: key.to_owned(), value: value.to_owned(), about: None, table: None };
        Self { lines: vec![line], ..Self::default() }
    }

    pub(super) fn with_note(mut self, note: impl Into<Option<String>>) -> Self {
        let note: Option<String> = note.into();
        self.notes.extend(note);
        self
    }

    pub(super) fn at_best(self, quality: Quality) -> Self {
        Self { quality: self.quality.max(quality), ..self }
    }

    pub(super) fn described(mut self, about: &'static str) -> Self {
        for line in &mut self.lines {
            line.about = Some(about);
        }
        self
    }

    pub(super) fn moved_to(mut self, table: &str) -> Self {
        for line in &mut self.lines {
            line.table = Some(table.to_owned());
        }
        self
    }

    /// Returns true if the translation only changes the name of the key to `key`, and keeps `value`.
    pub(super) fn is_rename(&self, key: &str, value: &str) -> bool {
        self.notes.is_empty() && matches!(&self.lines[..], [line] if line.key == key && line.value == value)
    }

    /// Returns the lines joined by `separator`, unless one of them belongs in another table.
    pub(in crate::inventory) fn replacement(&self, separator: &str) -> Option<String> {
        let text = |line: &Line| line.table.is_none().then(|| format!("{} = {}", line.key, line.value));
        Some(self.lines.iter().map(text).collect::<Option<Vec<_>>>()?.join(separator))
    }

    /// Returns the hint. `parent` is the header of the enclosing table, if the original is a table and not a line.
    pub(in crate::inventory) fn hint(&self, parent: Option<&str>) -> String {
        let original = if parent.is_some() { "table" } else { "line" };
        if self.lines.is_empty() {
            return format!("remove the {original}: {}", self.notes.join("; "));
        }
        let show = |line: &Line| {
            let table = line.table.as_deref().or(parent).map(|table| format!(" in {table}"));
            let about = line.about.map(|about| format!(" ({about})"));
            format!("{} = {}{}{}", line.key, line.value, table.unwrap_or_default(), about.unwrap_or_default())
        };
        let lines = self.lines.iter().map(show).collect::<Vec<_>>().join(" and ");
        let is_in_place = parent.is_none() && self.lines.iter().all(|line| line.table.is_none());
        let removal = if is_in_place { String::new() } else { format!("remove this {original}, and ") };
        let is_example = matches!(self.quality, Quality::Guess | Quality::Example);
        let notes: String = self.notes.iter().map(|note| format!("; {note}")).collect();
        format!("{removal}write {}{lines}{notes}", if is_example { "for example " } else { "" })
    }
}
