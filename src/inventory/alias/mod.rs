//! Deprecated names and their replacements.
//!
//! An [`Alias`] maps one old name to its current name within a [`Scope`]. The program's own
//! aliases are listed in `built_in.rs`, and a playbook declares its own in `[aliases]`.
//!
//! Input is translated where it is read, so all other code sees only current names. A
//! [`Rewriter`] translates a parsed TOML document and records each change as a [`Rewrite`], which
//! `fmt --upgrade` replays on the text of the file.

mod built_in;
mod declared;
mod playbook;
mod replay;
mod rewriter;
mod variables;

use std::sync::LazyLock;

pub use declared::declared_aliases;
pub use playbook::upgrade_playbook;
pub use replay::replay;
pub use rewriter::{Action, KeyPath, Rewrite, Rewriter, Segment, Upgrade};
pub use variables::{VariableUse, find_variable_uses, set_variable};

/// The kind of name that an alias renames. Each example is `old`, `new`.
///
/// In a path, every segment but the last uses its current name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// A key or table of the inventory: `"timescaledb.figures", "metrics_port"`. Templates can
    /// read the key under both names.
    InventoryKey,
    /// A string value of an inventory key: `"postgres.preset=norm", "normal"`.
    InventoryValue,
    /// A key or table of a playbook: `"step.unit.patience", "health_timeout"`. A `*` segment
    /// matches any key.
    PlaybookKey,
    /// A string value of a playbook key: `"settings.*.type=switch", "bool"`.
    PlaybookValue,
    /// A built-in playbook: `"keeper", "etcd-auto-evict"`.
    Playbook,
    /// A resource kind: `"postgres_powers", "postgres_role_audit"`.
    Kind,
    /// A step: `"k3s/who is written down", "audit-policy"`.
    Step,
    /// A resource with an explicit name: `"command:new data", "initdb"`.
    Resource,
    /// A template variable: `"computed.postgres_hosts", "computed.with.postgres"`.
    Variable,
    /// A flag, subcommand or keyword, after its command: `"node hand-over", "drain"`.
    Argument,
}

/// A deprecated name and its replacement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alias {
    pub scope: Scope,
    pub old: String,
    pub new: String,
}

impl Alias {
    /// Returns the dotted path of a renamed key under its current name.
    pub fn new_path(&self) -> String {
        self.old
            .rsplit_once('.')
            .map_or_else(|| self.new.clone(), |(table, _)| format!("{table}.{}", self.new))
    }
}

/// A list of aliases, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Aliases(Vec<Alias>);

impl Aliases {
    pub fn new(lines: &[(Scope, &str, &str)]) -> Self {
        let alias =
            |&(scope, old, new): &(Scope, &str, &str)| Alias { scope, old: old.into(), new: new.into() };
        Self(lines.iter().map(alias).collect())
    }

    /// Returns hacluster's built-in aliases, without those that playbooks declare.
    pub fn built_in() -> &'static Self {
        static BUILT_IN: LazyLock<Aliases> = LazyLock::new(|| Aliases::new(built_in::ALIASES));
        &BUILT_IN
    }

    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub fn in_scope(&self, scope: Scope) -> impl Iterator<Item = &Alias> {
        self.0.iter().filter(move |alias| alias.scope == scope)
    }

    /// Returns the aliases of `scope` sorted by nesting depth, so that a table is renamed before the keys
    /// in it.
    pub fn outermost_first(&self, scope: Scope) -> Vec<&Alias> {
        let mut aliases: Vec<&Alias> = self.in_scope(scope).collect();
        aliases.sort_by_key(|alias| alias.old.matches('.').count());
        aliases
    }

    /// Returns the replacement of `old`, if `old` is deprecated.
    pub fn replacement(&self, scope: Scope, old: &str) -> Option<&str> {
        self.in_scope(scope).find(|alias| alias.old == old).map(|alias| alias.new.as_str())
    }

    /// Returns the deprecated names of `new`, oldest first. `prefix` is the part of an alias that
    /// qualifies the name, such as `"k3s/"` for a step.
    pub fn former_names<'a>(&'a self, scope: Scope, prefix: &str, new: &str) -> Vec<&'a str> {
        let aliases = self.in_scope(scope).filter(|alias| alias.new == new);
        aliases.filter_map(|alias| alias.old.strip_prefix(prefix)).collect()
    }

    /// Translates a dotted inventory path, such as `redis.host`, to its current name.
    pub fn current_key(&self, path: &str) -> String {
        self.outermost_first(Scope::InventoryKey).into_iter().fold(path.to_owned(), |path, alias| match path
            .strip_prefix(&alias.old)
            .filter(|rest| rest.is_empty() || rest.starts_with('.'))
        {
            Some(rest) => alias.new_path() + rest,
            None => path,
        })
    }
}

/// Returns the warning that `old` is deprecated in favor of `new`.
pub fn deprecation_message(old: &str, new: &str) -> String {
    format!("`{old}` is deprecated; use `{new}`")
}

#[cfg(test)]
mod tests;
