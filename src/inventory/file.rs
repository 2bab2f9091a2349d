//! The `Inventory` type: the parsed tables and the source location of every value.

use std::ops::{Deref, Range};
use std::sync::{Arc, OnceLock};

use crate::base::problem::{Problem, Severity};
use crate::base::span::{Source, SourceLocation};
use crate::inventory::alias::{Aliases, Rewrite, Upgrade};

use super::failure_domain::{FailureDomain, group_by_domain};
use super::host::{Host, hosts};
use super::quorum::Votes;
use super::reader::Spans;
use super::tables::Tables;
use super::{base_file, context};
use crate::inventory::product::defaults::DERIVED_DEFAULTS;

/// The code of the error about a missing key that has no safe default. The inventory still loads, so that
/// the error does not stop an operator during an outage.
pub const OPEN_CHOICE: &str = "HAC-E463";

/// A parsed `cluster.toml` with its defaults filled in. It derefs to its tables, so `inventory.postgres.port`
/// is a value and `inventory.location_of("postgres.port")` is its location.
#[derive(Debug, Clone)]
pub struct Inventory {
    pub(super) tables: Tables,
    pub(super) spans: Spans,
    pub(super) source: Arc<Source>,
    pub(super) warnings: Vec<Problem>,
    pub(super) open_choices: Vec<Problem>,
    pub(super) upgrade: Upgrade,
    /// The cached result of [`Inventory::hosts`], which most checks need.
    pub(super) hosts: OnceLock<Vec<Host>>,
}

impl Deref for Inventory {
    type Target = Tables;
    fn deref(&self) -> &Tables {
        &self.tables
    }
}

impl Inventory {
    /// Returns the text of the file, with literal secrets redacted. It does not include the base file.
    pub fn source(&self) -> &Arc<Source> {
        self.source.parts.as_ref().map_or(&self.source, |[own, _]| own)
    }

    /// Returns the file that `cluster.extends` names.
    pub fn base(&self) -> Option<&Arc<Source>> {
        self.source.parts.as_ref().map(|[_, base]| base)
    }

    /// Returns the text of an equivalent inventory that needs no base file.
    pub fn standalone_text(&self) -> String {
        let merged = self.base().and_then(|base| base_file::merged_text(self.source(), base));
        merged.unwrap_or_else(|| self.source().text.clone())
    }

    /// Returns the warnings found while loading the file.
    pub fn warnings(&self) -> &[Problem] {
        &self.warnings
    }

    /// Returns the errors with the code [`OPEN_CHOICE`].
    pub fn open_choices(&self) -> &[Problem] {
        &self.open_choices
    }

    /// Returns true if `cluster.acknowledged_warnings` lists the code of `warning`.
    pub fn acknowledges(&self, warning: &Problem) -> bool {
        warning.severity == Severity::Warning
            && self.cluster.acknowledged_warnings.iter().any(|code| **code == *warning.code)
    }

    /// Returns a warning for each deprecated name in the file.
    pub fn deprecations(&self) -> &[Problem] {
        &self.upgrade.deprecations
    }

    /// Returns the edits that replace the deprecated names in the file.
    pub fn rewrites(&self) -> &[Rewrite] {
        &self.upgrade.rewrites
    }

    /// Returns the aliases that playbooks declare.
    pub fn aliases(&self) -> &'static Aliases {
        self.tables.catalog.aliases()
    }

    /// Returns all nodes with their roles: the `[[node]]` tables in file order, then the NAS, then the
    /// TrueNAS system that runs it.
    pub fn hosts(&self) -> Vec<Host> {
        self.hosts.get_or_init(|| hosts(&self.tables)).clone()
    }

    /// Returns a copy with other hosts. The tables are unchanged, and the copy is not validated.
    pub(crate) fn with_hosts(&self, hosts: Vec<Host>) -> Self {
        Self { hosts: hosts.into(), ..self.clone() }
    }

    /// Sets the image of the application `name` to the one that is built from its source.
    pub(crate) fn set_built_image(&mut self, name: &str, image: &str) {
        self.tables.set_derived("app", name, "image", &image.into());
    }

    /// Returns the declared failure domains, the widest kind first.
    pub fn failure_domains(&self) -> Vec<FailureDomain> {
        let hosts = self.hosts();
        let names: Vec<_> = hosts.iter().map(|host| (host.name.as_str(), &host.failure_domains)).collect();
        group_by_domain(&names)
    }

    /// Returns the etcd votes of each node.
    pub fn votes(&self) -> Votes {
        Votes::of(&self.hosts())
    }

    /// Returns the template context: every table with its defaults, plus `hosts` and `computed`.
    pub fn context(&self) -> serde_json::Value {
        let mut context = context::context(&self.tables, &self.hosts());
        self.aliases().add_deprecated_variables(&mut context);
        context
    }

    /// Returns the location of the value at `path`, such as `vip.database` or `node[0].address`. For an unset
    /// value, falls back to the key that supplies its default, then to its table. Returns `None` if the file
    /// has neither.
    pub fn location_of(&self, path: &str) -> Option<SourceLocation> {
        let span = self.find(path)?;
        Some(SourceLocation { source: Arc::clone(&self.source), span })
    }

    /// Returns the location of the key `name` in a free-form table, such as `postgres.parameters`.
    pub fn name_of(&self, path: &str, name: &str) -> Option<SourceLocation> {
        let value = self.spans.get(path)?.clone();
        let before = self.source.text.get(..value.start)?.trim_end();
        let before = before.strip_suffix('=').unwrap_or(before).trim_end().trim_end_matches(['"', '\'']);
        let span = if before.ends_with(name) { before.len() - name.len()..before.len() } else { value };
        Some(SourceLocation { source: Arc::clone(&self.source), span })
    }

    /// Returns the location of the value at `path` only if the file sets it explicitly.
    pub fn written(&self, path: &str) -> Option<SourceLocation> {
        let span = self.spans.get(path)?.clone();
        Some(SourceLocation { source: Arc::clone(&self.source), span })
    }

    /// Returns the location of a value that is the string `text`.
    pub(crate) fn location_of_string(&self, text: &str) -> Option<SourceLocation> {
        let is_match = |raw: &str| raw.len() > text.len() && raw.trim_matches(['"', '\'']) == text;
        let span =
            self.spans.values().find(|span| self.source.text.get((*span).clone()).is_some_and(is_match))?;
        Some(SourceLocation { source: Arc::clone(&self.source), span: span.clone() })
    }

    fn find(&self, path: &str) -> Option<Range<usize>> {
        if let Some(span) = self.spans.get(path) {
            return Some(span.clone());
        }
        let default_key = DERIVED_DEFAULTS.iter().find(|(key, _)| *key == path).map(|(_, from)| *from);
        let default_key = default_key.or_else(|| self.tables.catalog.taken_from(path));
        if let Some(span) = default_key.and_then(|from| self.spans.get(from)) {
            return Some(span.clone());
        }
        let parent = &path[..path.rfind(['.', '['])?];
        self.find(parent)
    }

    /// Like [`Inventory::location_of`], but falls back to the start of the file.
    pub(crate) fn span(&self, path: &str) -> Range<usize> {
        self.find(path).unwrap_or(0..0)
    }

    pub(crate) fn is_written(&self, path: &str) -> bool {
        self.spans.contains_key(path)
    }

    /// Creates an error that points at the value at `path`.
    pub(crate) fn problem(&self, code: &'static str, path: &str, message: impl Into<String>) -> Problem {
        Problem::error(&self.source, code, self.span(path), message)
    }
}
