//! Problems about custom playbooks that have the name of a built-in playbook or role.

use crate::base::problem::Problem;
use crate::inventory::namesake::{BuiltInKind, Namesake, coexisting_name};
use crate::inventory::{Inventory, origin};
use crate::playbook::Playbook;

/// Returns an error for each enabled built-in component that cannot run because of a namesake.
pub(crate) fn conflicts(inventory: &Inventory) -> Vec<Problem> {
    let conflict = |namesake: &Namesake| {
        let table = inventory.table_blocked_by(namesake)?;
        let message = format!(
            "the built-in [{table}] needs the name {:?}, which belongs to the custom playbook {}",
            namesake.name, namesake.source.name
        );
        Some(inventory.problem("HAC-E431", table, message).help(rename_hint(namesake)))
    };
    inventory.catalog.namesakes().iter().filter_map(conflict).collect()
}

/// Returns a warning for each namesake, because its author may have meant it as a replacement.
pub(crate) fn warnings(inventory: &Inventory, playbooks: &[Playbook]) -> Vec<Problem> {
    let warning = |namesake: &Namesake| {
        let Namesake { name, source, has_table, built_in } = namesake;
        let span = playbooks.iter().find(|playbook| playbook.source == *source)?.span.clone();
        let effect = match built_in {
            BuiltInKind::Component => "component, which is therefore unavailable".to_owned(),
            BuiltInKind::Playbook => format!("playbook, which runs as {}", coexisting_name(name)),
            BuiltInKind::Role => "role, so the component that assigns that role is unavailable".to_owned(),
        };
        let can_replace = *has_table || *built_in == BuiltInKind::Playbook;
        let marker = origin::current_marker(&format!("playbooks/{name}.toml")).filter(|_| can_replace);
        let replace = marker
            .map(|line| format!("; to replace the built-in playbook instead, set {line} in [playbook]"));
        let message = format!("the custom playbook {name} has the name of a built-in {effect}");
        let problem = Problem::error(source, "HAC-W430", span, message).warning();
        Some(problem.help(rename_hint(namesake) + &replace.unwrap_or_default()))
    };
    inventory.catalog.namesakes().iter().filter_map(warning).collect()
}

fn rename_hint(Namesake { name, has_table, .. }: &Namesake) -> String {
    let table =
        if *has_table { format!(", and rename [{name}] and its variables likewise") } else { String::new() };
    format!("set name = \"my_{name}\" in the custom playbook{table}")
}
