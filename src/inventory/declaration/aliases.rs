//! Reads and checks the aliases that a playbook declares.

use std::sync::Arc;

use toml::de::DeTable;

use super::Declaration;
use super::read::{before_steps, leak};
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::inventory::alias::{Alias, Aliases, Scope, declared_aliases};
use crate::inventory::port_map::Number;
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

/// Returns the aliases of a built-in playbook's settings that also fit the user's copy of it.
pub(in crate::inventory) fn inherited_aliases(table: &Declaration, built_in: &Aliases) -> Vec<Alias> {
    let all = built_in.in_scope(Scope::InventoryKey).chain(built_in.in_scope(Scope::InventoryValue));
    all.filter(move |alias| {
        let (owner, old) = alias.old.split_once('.').unwrap_or_default();
        let is_still_a_choice = old.split_once('=').is_some_and(|(key, value)| {
            table.settings.iter().any(|setting| setting.key.name == key && setting.choices.contains(&value))
        });
        owner == table.name && !is_still_a_choice && alias_error(alias, Some(table)).is_none()
    })
    .cloned()
    .collect()
}

/// Gives the settings in a copy of a built-in playbook their current names.
///
/// Built-in templates and other playbooks read the current names. If an older copy kept the former
/// name, they would silently use the default instead of the value in the inventory.
pub(in crate::inventory) fn rename_settings(copy: &mut Declaration, aliases: &'static Aliases) {
    let (table, settings, rules) = (copy.name, &mut copy.settings, &mut copy.validations);
    let mut ports = copy.ports.to_vec();
    let declared: Vec<&'static str> = settings.iter().map(|setting| setting.key.name).collect();
    for setting in settings {
        let old = setting.key.name;
        let old_path = format!("{table}.{old}");
        let Some(new) = aliases.replacement(Scope::InventoryKey, &old_path) else { continue };
        if declared.contains(&new) {
            continue;
        }
        let new_path = leak(&format!("{table}.{new}"));
        let current_choice = |choice: &'static str| -> &'static str {
            aliases.replacement(Scope::InventoryValue, &format!("{new_path}={choice}")).unwrap_or(choice)
        };
        setting.key.name = new;
        setting.choices = setting.choices.iter().copied().map(current_choice).collect::<Vec<_>>().leak();
        if let Some(default) = setting.default.as_str() {
            setting.default = current_choice(leak(default)).into();
        }
        for port in ports.iter_mut().filter(|port| port.key() == Some(old_path.as_str())) {
            port.number = Number::Setting(new_path);
        }
        for rule in rules.iter_mut().filter(|rule| rule.at == old) {
            new.clone_into(&mut rule.at);
        }
    }
    copy.ports = ports.leak();
    copy.keys = copy.settings.iter().map(|setting| setting.key).collect::<Vec<_>>().leak();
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
