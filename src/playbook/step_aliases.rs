//! Translates the deprecated names in a playbook, and checks its step aliases.

use std::sync::Arc;

use toml::de::DeTable;

use crate::base::problem::{Problem, Problems};
use crate::base::span::Source;
use crate::inventory::alias::{Aliases, Scope, declared_aliases, upgrade_playbook};

/// Replaces the deprecated names in a parsed playbook, and returns the aliases that the playbook declares.
pub(super) fn translate(document: &mut DeTable<'_>, source: &Arc<Source>) -> Result<Aliases, Problems> {
    let mut problems = upgrade_playbook(document, source).errors;
    // Errors are ignored here, because the inventory catalog reports a malformed `[aliases]` table.
    let declared = declared_aliases(document).unwrap_or_default();
    let steps = document.get("step").and_then(|steps| steps.get_ref().as_array()).into_iter().flatten();
    let names: Vec<&str> = steps.filter_map(|step| step.get_ref().get("name")?.get_ref().as_str()).collect();
    for (alias, span) in declared.iter().filter(|(alias, _)| alias.scope == Scope::Step) {
        let (_, old) = alias.old.split_once('/').unwrap_or_default();
        let message = if names.contains(&old) {
            format!("{old:?} is a step, so it cannot be an alias")
        } else if names.contains(&alias.new.as_str()) {
            continue;
        } else {
            format!("the alias refers to {:?}, which is not a step of this playbook", alias.new)
        };
        let problem = Problem::error(source, "HAC-E097", span.clone(), message);
        problems.push(problem.help(
            "an alias has the form OLD = \"NEW\", where NEW is a step of this playbook and OLD is not",
        ));
    }
    Problems::check(problems)?;
    Ok(declared.into_iter().map(|(alias, _)| alias).collect())
}
