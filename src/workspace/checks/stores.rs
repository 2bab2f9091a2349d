//! Checks of the declared data stores: one owner for each path, and a backup for the files that can have one.

use std::collections::BTreeSet;

use crate::base::problem::Problem;
use crate::inventory::{Inventory, nearest};
use crate::playbook::expand::Store;
use crate::playbook::{CopyMethod, DATA_BACKUP};
use crate::workspace::Workspace;

/// Reports the paths that two stores own, and the excluded stores that do not exist.
pub(crate) fn errors(inventory: &Inventory, stores: &[Store]) -> Vec<Problem> {
    let mut problems = unknown_exclusions(inventory, stores);
    // A restore or a move empties the paths of such a store.
    let can_be_replaced =
        |store: &&Store| store.copy != CopyMethod::None && (store.is_backed_up || !store.declared.shared);
    let mut reported = BTreeSet::new();
    for store in stores.iter().filter(can_be_replaced) {
        for other in stores.iter().filter(|other| other.node == store.node && other.name != store.name) {
            let overlaps = |path: &&String| {
                other.paths.iter().any(|theirs| std::path::Path::new(theirs).starts_with(path))
                    || (other.contains(path) && (other.is_backed_up || !other.declared.shared))
            };
            if let Some(path) = store.paths.iter().find(overlaps)
                && reported.insert(BTreeSet::from([&store.name, &other.name]))
            {
                problems.push(overlap(inventory, store, other, path));
            }
        }
    }
    problems
}

fn overlap(inventory: &Inventory, store: &Store, other: &Store, path: &str) -> Problem {
    let message = format!(
        "{path} of the store {} overlaps the data of {} on {}, so a restore of one would replace the other",
        store.name, other.name, store.node
    );
    // Point at the user's own text: the path in the inventory, or else the declaration.
    let source = inventory.source();
    let written = |path: &str| {
        let start = [format!("{path}\""), format!("{path}/\"")].into_iter().find_map(|end| {
            source.text.find(&format!("\"{end}")).map(|start| start..start + end.len() + 1)
        })?;
        Some((source, start))
    };
    let declared = if store.is_built_in { &other.location } else { &store.location };
    let (source, span) = (written(path).filter(|_| store.is_built_in))
        .or_else(|| other.paths.iter().find_map(|path| written(path)).filter(|_| declared.source.is_built_in))
        .unwrap_or((&declared.source, declared.span.clone()));
    let help = format!("choose a directory that is separate from {}", other.paths.join(" and "));
    Problem::error(source, "HAC-E341", span, message).help(help)
}

fn unknown_exclusions(inventory: &Inventory, stores: &[Store]) -> Vec<Problem> {
    let known: BTreeSet<&str> =
        stores.iter().filter(|store| store.copy != CopyMethod::None).map(|store| &*store.name).collect();
    let tables = inventory.enabled_tables(DATA_BACKUP).into_iter();
    let excluded =
        tables.filter(|_| inventory.has_built_in(DATA_BACKUP)).flat_map(|table| table.texts("exclude"));
    let problem = |name: &str| {
        let prefixed =
            known.iter().copied().find(|store| store.split_once('-').is_some_and(|(_, rest)| rest == name));
        let help = match prefixed.or_else(|| nearest(name, known.iter().copied())) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None => "remove the name; `hacluster explain data` lists the stores".to_owned(),
        };
        let message = format!("[data_backup] backs up no store named {name:?}");
        inventory.problem("HAC-E043", "data_backup.exclude", message).help(help)
    };
    excluded.filter(|name| !known.contains(name)).map(problem).collect()
}

impl Workspace {
    /// Warns about the stores that only `[data_backup]` can protect, unless the inventory has that table.
    pub(crate) fn missing_backup_warning(&self) -> Option<Problem> {
        let is_unprotected =
            |store: &&Store| store.copy != CopyMethod::None && store.declared.backup.is_empty();
        let stores = || self.stores.iter().filter(is_unprotected);
        let first = stores().next().filter(|_| {
            !self.inventory.is_written(DATA_BACKUP) && !self.inventory.has_built_in(DATA_BACKUP)
        })?;
        let names: Vec<&str> =
            stores().map(|store| &*store.name).collect::<BTreeSet<_>>().into_iter().collect();
        let message = format!("the data of {} has no backup", names.join(", "));
        // The store of a repeatable table is named `TABLE-NAME`.
        let (kind, name) = first.name.split_once('-').unwrap_or((first.name.as_str(), ""));
        let instances = self.inventory.enabled_tables(kind);
        let own = instances.iter().find(|table| !name.is_empty() && table.text("name") == name);
        let own = own.map(|table| table.path_of("name"));
        let mut tables = own.as_deref().into_iter().chain([&*first.playbook, kind]);
        let table = tables.find(|table| self.inventory.is_written(table)).unwrap_or("cluster");
        let has_repository = self.inventory.has_built_in("backup") || self.inventory.s3.enabled.on();
        let repository = if has_repository { "" } else { " and a repository in [backup] or [s3]" };
        let help =
            format!("add the table [data_backup]{repository}; `hacluster explain data` lists all stores");
        Some(self.inventory.problem("HAC-W342", table, message).warning().help(help))
    }
}
