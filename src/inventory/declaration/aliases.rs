//! Reads and checks the aliases that a playbook declares.

use std::sync::Arc;

use toml::de::DeTable;

use super::Declaration;
use super::read::before_steps;
use crate::alias::{Alias, Aliases, Scope, declared_aliases};
use crate::inventory::misfit::misfit;
use crate::problem::Problem;
use crate::span::Source;

/// Returns the aliases of a playbook. `table` is its inventory table, if it has one.
pub(in crate::inventory) fn read_aliases(
    source: &Arc<Source>,
    table: Option<&Declaration>,
) -> Result<Aliases, Problem> {
    if !source.text.contains("aliases") {
        return Ok(Aliases::default());
    }
    // The playbook reader reports syntax errors.
    let (document, _) = DeTable::parse_recoverable(if source.is_built_in {
        before_steps(&source.text)
    } else {
        &source.text
    });
    let aliases = declared_aliases(document.get_ref()).map_err(|error| misfit(source, &error))?;
    for (alias, span) in &aliases {
        if let Some(message) = fault(alias, table) {
            let problem = Problem::error(source, "HAC-E097", span.clone(), message);
            return Err(
                problem.help("an alias has the form OLD = \"NEW\", and only NEW exists in this playbook")
            );
        }
    }
    Ok(aliases.into_iter().map(|(alias, _)| alias).collect())
}

fn fault(alias: &Alias, table: Option<&Declaration>) -> Option<String> {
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
