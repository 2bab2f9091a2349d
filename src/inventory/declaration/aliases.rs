//! Reads and checks the aliases that a playbook declares.

use std::sync::Arc;

use toml::de::DeTable;

use super::Declaration;
use super::read::before_steps;
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::inventory::alias::{Alias, Aliases, Scope, declared_aliases};
use crate::inventory::syntax::deserialize::deserialization_problem;

/// Returns the aliases of a playbook. `table` is its inventory table, if it has one.
pub(in crate::inventory) fn read_aliases(
    source: &Arc<Source>,
    table: Option<&Declaration>,
) -> Result<Aliases, Problem> {
    if !source.text.contains("aliases") {
        return Ok(Aliases::default());
    }
    // Syntax errors are ignored here, because the `playbook` module reports them.
    let (document, _) = DeTable::parse_recoverable(if source.is_built_in {
        before_steps(&source.text)
    } else {
        &source.text
    });
    let aliases =
        declared_aliases(document.get_ref()).map_err(|error| deserialization_problem(source, &error))?;
    for (alias, span) in &aliases {
        if let Some(message) = alias_error(alias, table) {
            let problem = Problem::error(source, "HAC-E097", span.clone(), message);
            return Err(problem.help(
                "an alias has the form OLD = \"NEW\", where NEW is a setting of this playbook and OLD is not",
            ));
        }
    }
    Ok(aliases.into_iter().map(|(alias, _)| alias).collect())
}

fn alias_error(alias: &Alias, table: Option<&Declaration>) -> Option<String> {
    let has_key = |name: &str| table.is_some_and(|table| table.keys.iter().any(|key| key.name == name));
    let (_, old) = alias.old.split_once('.')?;
    let key = match alias.scope {
        Scope::InventoryKey if has_key(old) => {
            return Some(format!("`{old}` is a setting, so it cannot be an alias"));
        }
        Scope::InventoryKey => &alias.new,
        Scope::InventoryValue => old.split('=').next()?,
        _ => return None,
    };
    (!has_key(key)).then(|| format!("the alias refers to `{key}`, which is not a setting of this playbook"))
}
