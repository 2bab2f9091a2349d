//! Parses the `gone` table in a test case's TOML file. The table marks the resource under test as
//! orphaned: applied earlier, but no longer declared.

use hacluster::playbook::resource::{Kind, Orphan, OrphanAction};
use serde::Deserialize;

/// The action for an orphaned resource. The resource is removed unless `kept` or `forgotten` is
/// set.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OrphanSpec {
    #[serde(default)]
    with: Vec<String>,
    kept: Option<String>,
    forgotten: Option<String>,
}

impl OrphanSpec {
    pub(super) fn to_orphan(&self, kind: Kind) -> Kind {
        let removed = || OrphanAction::Remove { also_removed: self.with.iter().cloned().collect() };
        let action = self
            .kept
            .clone()
            .map(OrphanAction::Keep)
            .or_else(|| self.forgotten.clone().map(OrphanAction::Forget));
        let action = action.unwrap_or_else(removed);
        Kind::Gone(Orphan { kind, reason: String::new(), action }.into())
    }
}
