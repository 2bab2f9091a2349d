//! Owns the inventory as a whole: the model with the place of every value.
//! Must not know how a file is read, nor rules.

use std::ops::{Deref, Range};
use std::sync::Arc;

use crate::alias::{Aliases, Rewrite};
use crate::problem::{Problem, Severity};
use crate::span::{Source, SourceLocation};

use super::context;
use super::host::{Host, hosts};
use super::legacy::Legacy;
use super::preset::TAKEN_FROM;
use super::quorum::Votes;
use super::reader::Places;
use super::tables::Tables;

/// A `cluster.toml` that was read, with its defaults filled in. It derefs to
/// its tables, so `inventory.postgres.port` is a value and
/// `inventory.place_of("postgres.port")` where it stands.
#[derive(Debug, Clone)]
pub struct Inventory {
    pub(super) tables: Tables,
    pub(super) places: Places,
    pub(super) source: Arc<Source>,
    pub(super) warnings: Vec<Problem>,
    pub(super) legacy: Legacy,
}

impl Deref for Inventory {
    type Target = Tables;
    fn deref(&self) -> &Tables {
        &self.tables
    }
}

impl Inventory {
    /// The file's text; literal secrets in it are starred out.
    pub fn source(&self) -> &Arc<Source> {
        &self.source
    }

    /// What is worth a word and no error.
    pub fn warnings(&self) -> &[Problem] {
        &self.warnings
    }

    /// Returns true if `cluster.acknowledged_warnings` lists the code of `warning`.
    pub fn acknowledges(&self, warning: &Problem) -> bool {
        warning.severity == Severity::Warning
            && self.cluster.acknowledged_warnings.iter().any(|code| **code == *warning.code)
    }

    /// Returns a warning for each deprecated name in the file.
    pub fn deprecations(&self) -> &[Problem] {
        &self.legacy.upgrade.deprecations
    }

    /// Returns the edits that replace the deprecated names in the file.
    pub fn rewrites(&self) -> &[Rewrite] {
        &self.legacy.upgrade.rewrites
    }

    /// Returns the aliases of the program and of all playbooks.
    pub fn aliases(&self) -> &'static Aliases {
        self.tables.catalog.aliases()
    }

    /// All hosts with their roles: nodes as they stand in the file, then the NAS, and what it
    /// runs on.
    pub fn hosts(&self) -> Vec<Host> {
        hosts(&self.tables)
    }

    /// Who has how many votes.
    pub fn votes(&self) -> Votes {
        Votes::of(&self.hosts())
    }

    /// What templates see: every table with defaults, `hosts`, `computed`.
    pub fn context(&self) -> serde_json::Value {
        let mut context = context::context(&self.tables);
        self.aliases().add_deprecated_variables(&mut context);
        self.legacy.add_removed_variables(&mut context);
        context
    }

    /// Where a value comes from, by its path: `vip.database`, `node[0].address`.
    /// A value that is not written comes from the key its default is taken
    /// from, else from its table; nothing, if the file has neither.
    pub fn place_of(&self, path: &str) -> Option<SourceLocation> {
        let span = self.find(path)?;
        Some(SourceLocation { source: Arc::clone(&self.source), span })
    }

    /// Where the name of a value stands that a free table holds, such as a parameter's.
    pub fn name_of(&self, path: &str, name: &str) -> Option<SourceLocation> {
        let value = self.places.get(path)?.clone();
        let before = self.source.text.get(..value.start)?.trim_end();
        let before = before.strip_suffix('=').unwrap_or(before).trim_end().trim_end_matches(['"', '\'']);
        let span = if before.ends_with(name) { before.len() - name.len()..before.len() } else { value };
        Some(SourceLocation { source: Arc::clone(&self.source), span })
    }

    /// Where a value is written that is; no table stands in for it.
    pub fn written(&self, path: &str) -> Option<SourceLocation> {
        let span = self.places.get(path)?.clone();
        Some(SourceLocation { source: Arc::clone(&self.source), span })
    }

    fn find(&self, path: &str) -> Option<Range<usize>> {
        if let Some(span) = self.places.get(path) {
            return Some(span.clone());
        }
        let taken = TAKEN_FROM.iter().find(|(key, _)| *key == path).map(|(_, from)| *from);
        let taken = taken.or_else(|| self.tables.catalog.taken_from(path));
        if let Some(span) = taken.and_then(|from| self.places.get(from)) {
            return Some(span.clone());
        }
        let parent = &path[..path.rfind(['.', '['])?];
        self.find(parent)
    }

    /// As [`Inventory::place_of`], and the start of the file where there is nothing.
    pub(super) fn span(&self, path: &str) -> Range<usize> {
        self.find(path).unwrap_or(0..0)
    }

    pub(super) fn is_written(&self, path: &str) -> bool {
        self.places.contains_key(path)
    }

    /// A problem at the value of a path.
    pub(super) fn problem(&self, code: &'static str, path: &str, message: impl Into<String>) -> Problem {
        Problem::error(&self.source, code, self.span(path), message)
    }
}
