//! Rules for components that a playbook declares: node selection, dependencies on other components,
//! and the component's own validation rules.

use std::collections::BTreeSet;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::component::is_enabled;
use crate::inventory::condition::Tables;
use crate::inventory::declaration::{Declaration, Validation};
use crate::inventory::suggest::{existing_names, nearest};

/// The maximum length of a value that a message quotes.
const MAX_QUOTED_LENGTH: usize = 40;

/// Reports `@tag` entries in a component's `hosts` that match no tag or role.
pub(crate) fn unknown_tags(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let tags = hosts.iter().flat_map(|host| &host.tags).map(|tag| -> &str { tag });
    let known: BTreeSet<&str> = inventory.catalog.roles().map(|role| -> &str { role }).chain(tags).collect();
    let named = inventory.catalog.components().flat_map(|component| self::hosts(inventory, component));
    let unknown = named.filter(|(_, entry)| entry.strip_prefix('@').is_some_and(|tag| !known.contains(tag)));
    let problem = |(path, entry): (String, &str)| {
        let tag = &entry[1..];
        let problem =
            inventory.problem("HAC-E043", &path, format!("\"{entry}\" is not a tag or role of any node"));
        problem.help(match nearest(tag, known.iter().copied()) {
            Some(near) => Hint::replace("did you mean", format!("\"@{near}\"")).then("?"),
            None => format!("write tags = [\"{tag}\"] in each [[node]] that the tag should select").into(),
        })
    };
    unknown.map(problem).collect()
}

/// Reports each entry of the list at `path` that selects no node.
pub(crate) fn unmatched_selectors(inventory: &Inventory, path: &str, selectors: &[&str]) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let is_unmatched = |selector: &str| !hosts.iter().any(|host| host.is_selected_by(selector));
    let names: Vec<&str> = hosts.iter().map(|host| host.name.as_str()).collect();
    let problem = |(index, selector): (usize, &&str)| {
        inventory
            .problem("HAC-E043", &format!("{path}[{index}]"), format!("\"{selector}\" selects no node"))
            .help(existing_names(selector, &names, "write \"@\" and a role or tag that a node has"))
    };
    selectors.iter().enumerate().filter(|(_, selector)| is_unmatched(selector)).map(problem).collect()
}

/// Reports the entries that select no node in the settings that assign a role.
pub(crate) fn unmatched_role_selectors(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for component in inventory.enabled_components() {
        for (key, _) in component.setting_roles() {
            for table in inventory.enabled_tables(component.name) {
                problems.extend(unmatched_selectors(inventory, &table.path_of(key), &table.texts(key)));
            }
        }
    }
    problems
}

/// Returns the key path and value of each entry in a component's `hosts`.
pub(crate) fn hosts<'i>(
    inventory: &'i Inventory,
    component: &Declaration,
) -> impl Iterator<Item = (String, &'i str)> {
    let name = component.name;
    let items = inventory.of(component)["hosts"].as_array().into_iter().flatten().enumerate();
    items.filter_map(move |(index, entry)| Some((format!("{name}.hosts[{index}]"), entry.as_str()?)))
}

/// Returns the key path and value of each component setting that names a single node.
pub(crate) fn single_host_settings<'i>(
    inventory: &'i Inventory,
    component: &'static Declaration,
) -> impl Iterator<Item = (String, &'i str)> {
    let settings = || component.settings.iter().filter(|setting| setting.is_host()).map(|item| item.key.name);
    let tables = component.tables(inventory.of(component)).into_iter();
    tables.flat_map(move |(path, table)| {
        settings().filter_map(move |key| Some((format!("{path}.{key}"), table[key].as_str()?)))
    })
}

/// Reports enabled components that depend on a disabled component.
pub(crate) fn missing_dependencies(inventory: &Inventory) -> Vec<Problem> {
    let tables: Vec<&str> = inventory.catalog.schema().tables().map(|(table, _)| table).collect();
    let missing = |component: &'static Declaration| {
        let needs = component.needs.iter().filter(|need| tables.contains(need));
        needs.filter(|need| !is_enabled(inventory, need)).map(move |need| (component, *need))
    };
    let problem = |(component, need): (&Declaration, &str)| {
        let message = format!("[{0}] requires [{need}], which is not enabled", component.name);
        let help = format!("add the table [{need}], or remove [{}]", component.name);
        inventory.problem("HAC-E046", component.name, message).help(help)
    };
    inventory.enabled_components().flat_map(missing).map(problem).collect()
}

/// Evaluates the validation rules that enabled components declare.
pub(crate) fn declared_validations(inventory: &Inventory) -> Vec<Problem> {
    let refusals =
        |component: &'static Declaration| component.validations.iter().map(move |item| (component, item));
    let mut all = inventory.enabled_components().flat_map(refusals).peekable();
    if all.peek().is_none() {
        return Vec::new();
    }
    let tables = Tables(crate::inventory::template_variables(&inventory.context()));
    let built_in = Tables(crate::inventory::namesake::built_in_view(&tables.0));
    let each = |(component, refusal): (&'static Declaration, &'static Validation)| {
        let own = component.tables(inventory.of(component)).into_iter();
        own.filter(|(_, table)| table["enabled"] == true)
            .filter_map(|(path, table)| {
                let path = format!("{path}.{}", refusal.at);
                let context = if component.source.is_built_in { &built_in } else { &tables };
                let hint = |applies: bool| applies.then(|| refusal.hint(context, table)).transpose();
                match refusal.applies(context, table).and_then(hint) {
                    Ok(hint) => hint.map(|hint| violation(inventory, &path, refusal).help(hint)),
                    Err(error) => Some(evaluation_error(component, refusal, error)),
                }
            })
            .collect::<Vec<_>>()
    };
    all.flat_map(each).collect()
}

/// Checks the ranges, dependencies and uniqueness that the settings of enabled components declare.
pub(crate) fn setting_constraints(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for component in inventory.enabled_components() {
        let tables = component.tables(inventory.of(component)).into_iter();
        let (paths, tables): (Vec<_>, Vec<_>) = tables.filter(|(_, table)| table["enabled"] == true).unzip();
        for (path, table) in paths.iter().zip(&tables) {
            problems.extend(component.settings.iter().filter_map(|setting| {
                let (message, help) = setting.violation(table, &tables, &component.settings)?;
                Some(
                    value_problem(inventory, "HAC-E098", &format!("{path}.{}", setting.key.name), &message)
                        .help(help),
                )
            }));
        }
    }
    problems
}

fn violation(inventory: &Inventory, path: &str, refusal: &Validation) -> Problem {
    let code = refusal.warning.unwrap_or("HAC-E098");
    let problem = value_problem(inventory, code, path, &refusal.message);
    if refusal.warning.is_some() { problem.warning() } else { problem }
}

/// Returns a problem whose message starts with the value at `path`, if that is short.
fn value_problem(inventory: &Inventory, code: &'static str, path: &str, message: &str) -> Problem {
    let value = inventory.source.text.get(inventory.span(path)).unwrap_or_default();
    let is_short = inventory.is_written(path) && value.len() <= MAX_QUOTED_LENGTH && !value.contains('\n');
    let value = if is_short { format!("`{path}` is {value}: ") } else { String::new() };
    inventory.problem(code, path, value + message)
}

fn evaluation_error(component: &Declaration, refusal: &Validation, error: String) -> Problem {
    let problem = Problem::error(&component.source, "HAC-E081", refusal.location.clone(), error);
    problem.help("a condition can use any inventory table, `hosts` and `computed`")
}
