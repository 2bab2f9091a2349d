//! Deprecated names and their replacements.
//!
//! An [`Alias`] maps one old name to its current name within a [`Scope`]. A playbook declares its aliases in
//! `[aliases]`.
//!
//! Input is translated where it is read, so all other code sees only current names. A
//! [`Rewriter`] translates a parsed TOML document and records each change as a [`Rewrite`], which
//! `fmt --upgrade` replays on the text of the file.

mod declared;
mod replay;
mod rewriter;
mod upgrade;
mod variables;

pub use declared::declared_aliases;
pub use replay::replay;
pub use rewriter::{Action, KeyPath, Rewrite, Rewriter, Segment, Upgrade};
pub use upgrade::{upgrade_inventory, upgrade_playbook};
pub use variables::VariableUse;

/// The kind of name that an alias renames. Each example is `old`, `new`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// An inventory key: `"shop.procs", "workers"`. Templates can read the key under both names.
    InventoryKey,
    /// A string value of an inventory key: `"shop.level=norm", "normal"`.
    InventoryValue,
    /// A step: `"shop/first-start", "migrate"`.
    Step,
    /// A resource with an explicit name: `"command:new-data", "initdb"`.
    Resource,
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

    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub fn in_scope(&self, scope: Scope) -> impl Iterator<Item = &Alias> {
        self.0.iter().filter(move |alias| alias.scope == scope)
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

    /// Translates a dotted inventory path, such as `shop.procs`, to its current name.
    pub fn current_key(&self, path: &str) -> String {
        let translate = |alias: &Alias| {
            let rest =
                path.strip_prefix(&alias.old).filter(|rest| rest.is_empty() || rest.starts_with('.'))?;
            Some(alias.new_path() + rest)
        };
        self.in_scope(Scope::InventoryKey).find_map(translate).unwrap_or_else(|| path.to_owned())
    }
}

/// Returns the warning that `old` is deprecated in favor of `new`.
pub fn deprecation_message(old: &str, new: &str) -> String {
    format!("`{old}` is deprecated; use `{new}`")
}

#[cfg(test)]
mod tests;
