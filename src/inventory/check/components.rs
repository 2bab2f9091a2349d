//! Owns the rules of components that bring a table of their own: hosts that are there, what
//! they build upon, and what each refuses itself. Must not know any component.

use std::collections::BTreeSet;

use crate::inventory::Inventory;
use crate::inventory::component::wants;
use crate::inventory::declaration::{Declaration, Refusal};
use crate::inventory::question::Tables;
use crate::inventory::suggest::nearest;
use crate::problem::Problem;

/// Longest value that a message repeats.
const SHOWN: usize = 40;

/// Tags of hosts that stand in `hosts`.
pub(super) fn tags(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let tags = hosts.iter().flat_map(|host| &host.tags).map(|tag| -> &str { tag });
    let known: BTreeSet<&str> = inventory.catalog.roles().map(|role| -> &str { role }).chain(tags).collect();
    let named = inventory.catalog.components().flat_map(|component| self::hosts(inventory, component));
    let unknown = named.filter(|(_, word)| word.strip_prefix('@').is_some_and(|tag| !known.contains(tag)));
    let problem = |(path, word): (String, &str)| {
        let tag = &word[1..];
        let problem = inventory.problem("HAC-E043", &path, format!("\"{word}\" is no tag or role of a host"));
        problem.help(match nearest(tag, known.iter().copied()) {
            Some(near) => format!("did you mean \"@{near}\"?"),
            None => format!("write tags = [\"{tag}\"] at each of those nodes"),
        })
    };
    unknown.map(problem).collect()
}

/// Paths and words of the hosts that a component's table names.
pub(super) fn hosts<'i>(
    inventory: &'i Inventory,
    component: &Declaration,
) -> impl Iterator<Item = (String, &'i str)> {
    let name = component.name;
    let items = inventory.of(component)["hosts"].as_array().into_iter().flatten().enumerate();
    items.filter_map(move |(at, word)| Some((format!("{name}.hosts[{at}]"), word.as_str()?)))
}

/// Paths and hosts of its other settings.
pub(super) fn single<'i>(
    inventory: &'i Inventory,
    component: &'static Declaration,
) -> impl Iterator<Item = (String, &'i str)> {
    let settings = || component.settings.iter().filter(|setting| setting.is_host()).map(|one| one.key.name);
    let tables = component.tables(inventory.of(component)).into_iter();
    tables.flat_map(move |(path, table)| {
        settings().filter_map(move |key| Some((format!("{path}.{key}"), table[key].as_str()?)))
    })
}

/// What a component builds upon is asked for too.
pub(super) fn needs(inventory: &Inventory) -> Vec<Problem> {
    let tables: Vec<&str> = inventory.catalog.schema().tables().map(|(table, _)| table).collect();
    let missing = |component: &'static Declaration| {
        let needs = component.needs.iter().filter(|need| tables.contains(need));
        needs.filter(|need| !wants(inventory, need)).map(move |need| (component, *need))
    };
    let problem = |(component, need): (&Declaration, &str)| {
        let message = format!("[{0}] needs [{need}]: {0} builds upon it", component.name);
        let help = format!("add the table [{need}], or remove [{}]", component.name);
        inventory.problem("HAC-E046", component.name, message).help(help)
    };
    inventory.wanted().flat_map(missing).map(problem).collect()
}

pub(super) fn refusals(inventory: &Inventory) -> Vec<Problem> {
    let refusals =
        |component: &'static Declaration| component.refusals.iter().map(move |one| (component, one));
    let mut all = inventory.wanted().flat_map(refusals).peekable();
    if all.peek().is_none() {
        return Vec::new();
    }
    let tables = Tables::new(&inventory.context());
    let each = |(component, refusal): (&'static Declaration, &'static Refusal)| {
        let own = component.tables(inventory.of(component)).into_iter();
        own.filter(|(_, table)| table["enabled"] == true)
            .filter_map(|(path, table)| {
                let path = format!("{path}.{}", refusal.at);
                match refusal.applies(&tables, table) {
                    Ok(speaks) => speaks.then(|| refused(inventory, &path, refusal)),
                    Err(why) => Some(unanswered(component, refusal, why)),
                }
            })
            .collect::<Vec<_>>()
    };
    all.flat_map(each).collect()
}

fn refused(inventory: &Inventory, path: &str, refusal: &Refusal) -> Problem {
    let code = refusal.warning.unwrap_or("HAC-E098");
    let value = inventory.source.text.get(inventory.span(path)).unwrap_or_default();
    let is_short = inventory.is_written(path) && value.len() <= SHOWN && !value.contains('\n');
    let value = if is_short { format!("`{path}` is {value}: ") } else { String::new() };
    let problem = inventory.problem(code, path, value + &refusal.says).help(&refusal.help);
    if refusal.warning.is_some() { problem.warning() } else { problem }
}

fn unanswered(component: &Declaration, refusal: &Refusal, why: String) -> Problem {
    let problem = Problem::error(&component.source, "HAC-E081", refusal.place.clone(), why);
    problem.help("a question may read every table of the inventory, `hosts` and `computed`")
}
