//! Translation of the deprecated names in a playbook.

use std::sync::Arc;

use toml::de::DeTable;

use super::{Aliases, Rewriter, Scope, Upgrade, declared_aliases};
use crate::base::span::Source;

const CODE: &str = "HAC-W125";

/// The playbook keys whose values are names of playbooks.
const PLAYBOOK_REFERENCES: [&str; 4] =
    ["playbook.name", "playbook.needs", "playbook.after", "patch.playbook"];
/// The playbook keys whose values are names of steps in the same playbook.
const STEP_REFERENCES: [&str; 4] = ["step.after", "step.after_all", "step.needs", "step.notify"];

/// Returns `pattern` and, if it matches a key of a step, also the pattern for that key in a patch's
/// `[[replace]]` table.
fn with_replace_table(pattern: &str) -> impl Iterator<Item = String> + use<> {
    let in_replace = pattern.strip_prefix("step.").map(|rest| format!("replace.{rest}"));
    std::iter::once(pattern.to_owned()).chain(in_replace)
}

/// Translates the deprecated keys, kinds, values and references in a parsed playbook.
pub fn upgrade_playbook(document: &mut DeTable<'_>, source: &Arc<Source>, aliases: &Aliases) -> Upgrade {
    // Errors are ignored here, because the inventory catalog reports a malformed `[aliases]` table.
    let declared = declared_aliases(document).unwrap_or_default();
    Rewriter::run(document, source, |rewriter| {
        for alias in aliases.in_scope(Scope::Kind) {
            for pattern in with_replace_table(&format!("step.{}", alias.old)) {
                rewriter.rename_keys(CODE, &pattern, &alias.new);
            }
        }
        for alias in aliases.outermost_first(Scope::PlaybookKey) {
            for pattern in with_replace_table(&alias.old) {
                rewriter.rename_keys(CODE, &pattern, &alias.new);
            }
        }
        for alias in aliases.in_scope(Scope::PlaybookValue) {
            let (pattern, old) = alias.old.split_once('=').unwrap_or_default();
            for pattern in with_replace_table(pattern) {
                rewriter.replace_values(CODE, &pattern, old, &alias.new);
            }
            // A setting's type can also be written as `{ each = TYPE }`.
            rewriter.replace_values(CODE, &format!("{pattern}.each"), old, &alias.new);
        }
        for alias in aliases.in_scope(Scope::Playbook) {
            for pattern in PLAYBOOK_REFERENCES {
                rewriter.replace_values(CODE, pattern, &alias.old, &alias.new);
            }
        }
        for (alias, _) in declared.iter().filter(|(alias, _)| alias.scope == Scope::Step) {
            let (_, old) = alias.old.split_once('/').unwrap_or_default();
            for pattern in STEP_REFERENCES {
                rewriter.replace_values(CODE, pattern, old, &alias.new);
            }
        }
    })
}
