//! Translation of the deprecated names in an inventory or a playbook.

use std::sync::Arc;

use toml::de::DeTable;

use super::{Action, Rewriter, Scope, Upgrade, declared_aliases};
use crate::base::span::Source;
use crate::inventory::Catalog;

/// The playbook keys whose values are names of steps in the same playbook.
const STEP_REFERENCES: [&str; 4] = ["step.after", "step.after_all", "step.needs", "step.notify"];

/// Translates the deprecated keys and values in a parsed inventory.
pub fn upgrade_inventory(document: &mut DeTable<'_>, source: &Arc<Source>, catalog: &Catalog) -> Upgrade {
    const CODE: &str = "HAC-W120";
    Rewriter::run(document, source, |rewriter| {
        for alias in catalog.aliases().in_scope(Scope::InventoryKey) {
            let (table, _) = alias.old.rsplit_once('.').unwrap_or_default();
            let is_list = catalog
                .schema()
                .keys(table)
                .iter()
                .any(|key| key.name == alias.new && key.expects == "a list");
            for path in rewriter.rename_keys(CODE, &alias.old, &alias.new) {
                if is_list && rewriter.string(&path).is_some() {
                    rewriter.apply(&path, Action::WrapInList);
                }
            }
        }
        for alias in catalog.aliases().in_scope(Scope::InventoryValue) {
            let (key, old) = alias.old.split_once('=').unwrap_or_default();
            rewriter.replace_values(CODE, key, old, &alias.new);
        }
    })
}

/// Translates the references to renamed steps in a parsed playbook.
pub fn upgrade_playbook(document: &mut DeTable<'_>, source: &Arc<Source>) -> Upgrade {
    // Errors are ignored here, because the inventory catalog reports a malformed `[aliases]` table.
    let declared = declared_aliases(document).unwrap_or_default();
    Rewriter::run(document, source, |rewriter| {
        for (alias, _) in declared.iter().filter(|(alias, _)| alias.scope == Scope::Step) {
            let (_, old) = alias.old.split_once('/').unwrap_or_default();
            for pattern in STEP_REFERENCES {
                rewriter.replace_values("HAC-W125", pattern, old, &alias.new);
            }
        }
    })
}
