//! The `[aliases]` table of a playbook.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::Deserialize;
use serde::de::IntoDeserializer as _;
use toml::Spanned;
use toml::de::DeTable;

use super::{Alias, Aliases, Scope};

type Names = BTreeMap<String, Spanned<String>>;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Table {
    keys: Names,
    values: BTreeMap<String, Names>,
    steps: Names,
    resources: Names,
}

/// Returns the aliases that a playbook declares, in file order, each with the span of its new name.
pub fn declared_aliases(playbook: &DeTable<'_>) -> Result<Vec<(Alias, Range<usize>)>, toml::de::Error> {
    let name = playbook.get("playbook").and_then(|header| header.get_ref().get("name")?.get_ref().as_str());
    let (Some(name), Some(table)) = (name, playbook.get("aliases")) else { return Ok(Vec::new()) };
    let table = Table::deserialize(table.clone().into_deserializer())?;
    let mut groups = vec![
        (Scope::InventoryKey, format!("{name}."), table.keys),
        (Scope::Step, format!("{name}/"), table.steps),
        (Scope::Resource, String::new(), table.resources),
    ];
    let values = table.values.into_iter();
    groups.extend(values.map(|(key, names)| (Scope::InventoryValue, format!("{name}.{key}="), names)));
    let mut aliases = Vec::new();
    for (scope, prefix, names) in groups {
        for (old, new) in names {
            let span = new.span();
            aliases.push((Alias { scope, old: format!("{prefix}{old}"), new: new.into_inner() }, span));
        }
    }
    aliases.sort_by_key(|(_, span)| span.start);
    Ok(aliases)
}

impl FromIterator<Alias> for Aliases {
    fn from_iter<T: IntoIterator<Item = Alias>>(aliases: T) -> Self {
        Self(aliases.into_iter().collect())
    }
}
