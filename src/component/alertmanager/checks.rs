//! Rules for `[[receiver]]` that compare the tables with each other.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::tables::DeclaredTable;

/// Rejects a name that an unnamed receiver gets by default, because Alertmanager requires unique names.
pub(crate) fn default_names(inventory: &Inventory) -> Vec<Problem> {
    let mut receivers = inventory.enabled_tables("receiver");
    // A user's unrelated playbook of this name has other settings.
    receivers.retain(|receiver| receiver.values.get("min_severity").is_some());
    let named = |name: &str| receivers.iter().find(|receiver| receiver.text("name") == name);
    let problem = |(position, unnamed): (usize, &DeclaredTable<'_>)| {
        let name = format!("{}-{position}", unnamed.text("type"));
        let path = named(&name).filter(|_| unnamed.values["name"].is_null())?.path_of("name");
        let free = ('a'..='z').map(|letter| format!("{name}{letter}")).find(|free| named(free).is_none())?;
        let message = format!("\"{name}\" is also the default name of receiver {position}");
        let problem = inventory.problem("HAC-E032", &path, message).help(Hint::set(
            "write",
            "name",
            format!("\"{free}\""),
        ));
        Some(problem.also(inventory.span(&unnamed.path_of("name")), "this receiver has no `name`"))
    };
    (1..).zip(&receivers).filter_map(problem).collect()
}
