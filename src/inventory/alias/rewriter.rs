//! Replaces deprecated names in a parsed TOML document. Source locations are kept, so errors point at the
//! user's text.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::deprecation_message;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problem;
use crate::base::span::Source;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Segment {
    Key(String),
    Index(usize),
}

/// The location of a value in a document.
pub type KeyPath = Vec<Segment>;

/// A change to the value at a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    RenameKey(String),
    SetString(String),
    WrapInList,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rewrite {
    pub path: KeyPath,
    pub action: Action,
}

/// The result of replacing the deprecated names in a TOML document.
#[derive(Debug, Clone, Default)]
pub struct Upgrade {
    /// The rewrites in the order in which they were made. Each path refers to the document as the previous
    /// rewrites left it.
    pub rewrites: Vec<Rewrite>,
    pub deprecations: Vec<Problem>,
    pub errors: Vec<Problem>,
}

/// Changes a document in place, and records the changes and their warnings.
#[derive(Debug)]
pub struct Rewriter<'a, 't> {
    root: Spanned<DeValue<'t>>,
    source: &'a Arc<Source>,
    upgrade: Upgrade,
}

impl<'a, 't> Rewriter<'a, 't> {
    /// Lets the callback `translate` replace deprecated names in `document`, and records its changes.
    pub fn run(
        document: &mut DeTable<'t>,
        source: &'a Arc<Source>,
        translate: impl FnOnce(&mut Self),
    ) -> Upgrade {
        let root = Spanned::new(0..0, DeValue::Table(std::mem::take(document)));
        let mut rewriter = Self { root, source, upgrade: Upgrade::default() };
        translate(&mut rewriter);
        if let DeValue::Table(table) = rewriter.root.into_inner() {
            *document = table;
        }
        rewriter.upgrade.deprecations.sort_by_key(|problem| problem.location().span.start);
        rewriter.upgrade
    }

    /// Returns the paths that match a dotted pattern. A list of tables is searched item by item.
    fn find(&self, pattern: &str) -> Vec<KeyPath> {
        let mut found = vec![KeyPath::new()];
        for name in pattern.split('.') {
            let tables = found.into_iter().flat_map(|path| self.items(path));
            let keys = tables.map(|path| child(&path, Segment::Key(name.to_owned())));
            found = keys.filter(|path| self.get(path).is_some()).collect();
        }
        found
    }

    /// Returns the paths of the items of a list, or `path` itself for any other value.
    fn items(&self, path: KeyPath) -> Vec<KeyPath> {
        match self.get(&path).map(Spanned::get_ref) {
            Some(DeValue::Array(items)) => {
                (0..items.len()).map(|at| child(&path, Segment::Index(at))).collect()
            }
            _ => vec![path],
        }
    }

    fn get(&self, path: &[Segment]) -> Option<&Spanned<DeValue<'t>>> {
        path.iter().try_fold(&self.root, |value, segment| match segment {
            Segment::Key(key) => value.get_ref().get(key.as_str()),
            Segment::Index(at) => value.get_ref().get(*at),
        })
    }

    pub fn string(&self, path: &[Segment]) -> Option<&str> {
        self.get(path)?.get_ref().as_str()
    }

    /// Returns the span of the key at `path`, or of the value if it is a list item.
    fn span(&self, path: &[Segment]) -> Range<usize> {
        let key = || {
            let (Segment::Key(key), parent) = path.split_last()? else { return None };
            Some(self.get(parent)?.get_ref().as_table()?.get_key_value(key.as_str())?.0.span())
        };
        key().or_else(|| self.get(path).map(Spanned::span)).unwrap_or(0..0)
    }

    /// Records a deprecation warning at `path`.
    fn warn(&mut self, code: &'static str, path: &[Segment], message: String) {
        let problem = Problem::error(self.source, code, self.span(path), message).warning();
        self.upgrade
            .deprecations
            .push(problem.help(format!("run `{HACLUSTER} fmt --upgrade` to update the file")));
    }

    /// Renames every key that matches `pattern`, with one warning. Returns the new paths.
    pub fn rename_keys(&mut self, code: &'static str, pattern: &str, new: &str) -> Vec<KeyPath> {
        let mut renamed = Vec::new();
        for path in self.find(pattern) {
            let target = child(&path[..path.len() - 1], Segment::Key(new.to_owned()));
            if self.get(&target).is_some() {
                let message = format!("`{pattern}` is the deprecated name of `{new}`, and both are set");
                let problem = Problem::error(self.source, "HAC-E002", self.span(&path), message);
                self.upgrade.errors.push(problem.help(format!("remove the line and keep `{new}`")));
                continue;
            }
            if renamed.is_empty() {
                self.warn(code, &path, deprecation_message(pattern, new));
            }
            self.apply(&path, Action::RenameKey(new.to_owned()));
            renamed.push(target);
        }
        renamed
    }

    /// Replaces the string `old` in every value that matches `pattern`, also inside a list, with
    /// one warning.
    pub fn replace_values(&mut self, code: &'static str, pattern: &str, old: &str, new: &str) {
        let paths = self.find(pattern).into_iter().flat_map(|path| self.items(path));
        let paths: Vec<KeyPath> = paths.filter(|path| self.string(path) == Some(old)).collect();
        if let Some(first) = paths.first() {
            self.warn(code, first, format!("the value {old:?} of `{pattern}` is deprecated; use {new:?}"));
        }
        for path in paths {
            self.apply(&path, Action::SetString(new.to_owned()));
        }
    }

    pub fn apply(&mut self, path: &[Segment], action: Action) {
        if self.change(path, &action).is_some() {
            self.upgrade.rewrites.push(Rewrite { path: path.to_vec(), action });
        }
    }

    fn change(&mut self, path: &[Segment], action: &Action) -> Option<()> {
        let (last, parents) = path.split_last()?;
        let parent = parents.iter().try_fold(&mut self.root, get_mut)?;
        match (action, last, parent.get_mut()) {
            (Action::RenameKey(new), Segment::Key(old), DeValue::Table(table)) => {
                let (key, value) = table.remove_entry(old.as_str())?;
                table.insert(Spanned::new(key.span(), Cow::Owned(new.clone())), value);
            }
            (Action::SetString(text), ..) => {
                *get_mut(parent, last)?.get_mut() = DeValue::String(Cow::Owned(text.clone()));
            }
            (Action::WrapInList, ..) => {
                let value = get_mut(parent, last)?;
                *value.get_mut() = DeValue::Array([value.clone()].into_iter().collect());
            }
            _ => return None,
        }
        Some(())
    }
}

fn child(parent: &[Segment], segment: Segment) -> KeyPath {
    parent.iter().cloned().chain([segment]).collect()
}

fn get_mut<'v, 't>(
    value: &'v mut Spanned<DeValue<'t>>,
    segment: &Segment,
) -> Option<&'v mut Spanned<DeValue<'t>>> {
    match (value.get_mut(), segment) {
        (DeValue::Table(table), Segment::Key(key)) => table.get_mut(key.as_str()),
        (DeValue::Array(items), Segment::Index(at)) => items.get_mut(*at),
        _ => None,
    }
}
