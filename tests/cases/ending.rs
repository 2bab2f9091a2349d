//! The `gone` table of a resource case, which marks the case's resource as orphaned.

use hacluster::resource::{Fate, Gone, Kind};
use serde::Deserialize;

/// The action for an orphaned resource. The resource is removed unless `kept` or `forgotten` is
/// set.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Ending {
    #[serde(default)]
    with: Vec<String>,
    kept: Option<String>,
    forgotten: Option<String>,
}

impl Ending {
    pub(super) fn of(&self, kind: Kind) -> Kind {
        let removed = || Fate::Removed { with: self.with.iter().cloned().collect() };
        let fate = self.kept.clone().map(Fate::Kept).or_else(|| self.forgotten.clone().map(Fate::Forgotten));
        let fate = fate.unwrap_or_else(removed);
        Kind::Gone(Gone { kind, reason: String::new(), fate }.into())
    }
}
