//! Refuses a key that protects something if the user's copy of a template would ignore it.
//!
//! A copy counts as aware of a key if it contains the word by which the built-in template implements that key, or a
//! comment that says so.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use crate::base::problem::Problem;
use crate::inventory::product::app::{built_in_apps, database_user};
use crate::workspace::Workspace;

const RULES: &str = include_str!("ignored_keys.txt");

fn rules() -> impl Iterator<Item = [&'static str; 4]> {
    RULES
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_whitespace().collect::<Vec<_>>().try_into().ok())
}

pub(super) fn errors(workspace: &Workspace) -> Vec<Problem> {
    let mut problems = Vec::new();
    for [key, trigger, template, word] in rules() {
        let Some((_, copy)) = workspace.renderer.overrides().find(|(name, _)| *name == template) else {
            continue;
        };
        let (table, name) = key.rsplit_once('.').unwrap_or_default();
        let marker = format!("handles {name}");
        if copy.text.contains(word) || copy.text.contains(&marker) {
            continue;
        }
        if let Some(path) = find_use(workspace, table, name, trigger).filter(|_| is_used(workspace, template))
        {
            let message = format!("your copy of the template {template} would ignore this value of `{name}`");
            let help = format!(
                "update or delete the copy; if it does handle the key, add the comment {{# {marker} #}}"
            );
            problems.push(workspace.inventory.problem("HAC-E151", &path, message).help(help));
        }
    }
    problems
}

/// Returns the path of the first value that needs protection.
fn find_use(workspace: &Workspace, table: &str, key: &str, trigger: &str) -> Option<String> {
    let inventory = &workspace.inventory;
    if table == "postgres.user" {
        let mut users = built_in_apps(inventory).into_iter().filter_map(|app| database_user(inventory, &app));
        let user = users.find(|user| user.rotation_login().is_some())?;
        let index = inventory.postgres.user.iter().position(|other| std::ptr::eq(other, user))?;
        return Some(format!("{table}[{index}].{key}"));
    }
    let is_set = |value: &Json| !value.is_null() && (trigger == "*" || value.to_string().contains(trigger));
    let mut tables = inventory.enabled_tables(table).into_iter().filter(|_| inventory.has_built_in(table));
    tables.find(|one| is_set(&one.values[key])).map(|one| one.path_of(key))
}

/// Returns whether a step renders `template`, directly or through other templates.
fn is_used(workspace: &Workspace, template: &str) -> bool {
    let mut used: BTreeSet<&str> =
        workspace.resources.iter().flat_map(|one| one.kind.manage().templates()).collect();
    let mut pending = Vec::from_iter(used.clone());
    while let Some(name) = pending.pop() {
        let quoted = workspace.renderer.text(name).unwrap_or_default().split(['"', '\'']);
        pending.extend(quoted.filter(|other| workspace.renderer.has(other) && used.insert(other)));
    }
    used.contains(template)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::builtin;

    #[test]
    fn every_rule_names_a_word_of_its_built_in_template() {
        assert_eq!(rules().count(), RULES.lines().filter(|line| !line.starts_with('#')).count());
        for [_, _, template, word] in rules() {
            assert!(
                builtin::text(&format!("templates/{template}")).unwrap().contains(word),
                "{template}: {word}"
            );
        }
    }
}
