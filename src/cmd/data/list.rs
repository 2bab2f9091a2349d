//! `data list`, which also shows the backups of stores that have left the inventory.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;

use super::args::StoreSelection;
use super::{Backup, Nodes, select};
use crate::connection::connect;
use crate::facts::HOST_STATE_DIR;
use crate::playbook::expand::Store;
use crate::report::error::{Exit, Failure};
use crate::report::sanitize::sanitize_line;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The backups of each removed store, or `None` if its repository was unreachable at the removal.
type RemovedStores = BTreeMap<String, Option<Vec<Backup>>>;

pub(super) async fn run(ui: &Ui, workspace: &Workspace, args: &StoreSelection) -> Result<Exit, Failure> {
    let removed = removed_stores(ui, workspace, args).await;
    let (mut rows, mut exit) = (Vec::new(), Exit::Clean);
    match select(workspace, args.store.as_deref(), args.on.as_deref()) {
        Ok(stores) => {
            for (name, backups) in current_backups(ui, workspace, &stores).await? {
                ui.json(&json!({ "type": "data_backups", "store": name, "backups": backups }))?;
                rows.extend(rows_of(name, &backups));
                exit = if backups.is_empty() { Exit::Differs } else { exit };
            }
        }
        Err(failure) if removed.is_empty() => return Err(failure),
        Err(_) => {}
    }
    for (name, backups) in &removed {
        ui.json(&json!({ "type": "removed_data_backups", "store": name, "backups": backups }))?;
        let label = format!("{name} (removed)");
        match backups {
            Some(backups) => rows.extend(rows_of(&label, backups)),
            None => rows.push(vec![label, "unknown".to_owned()]),
        }
    }
    ui.print(&format_table(&["STORE", "BACKUP", "TAKEN AT", "NODE"], &rows))?;
    if !removed.is_empty() {
        ui.note("A removed store is listed as it was at its removal. To restore it, add it to the inventory again.");
    }
    Ok(exit)
}

fn rows_of(store: &str, backups: &[Backup]) -> Vec<Vec<String>> {
    let row = |one: &Backup| vec![store.to_owned(), one.id.clone(), one.time_text(), one.node.clone()];
    let none = backups.is_empty().then(|| vec![store.to_owned(), "none".to_owned()]);
    backups.iter().map(row).chain(none).collect()
}

async fn current_backups<'s>(
    ui: &Ui,
    workspace: &Workspace,
    stores: &[&'s Store],
) -> Result<Vec<(&'s str, Vec<Backup>)>, Failure> {
    let nodes = Nodes::connect(ui, workspace, stores).await?;
    let mut readers: BTreeMap<&str, &Store> = BTreeMap::new();
    for store in stores {
        let reader = readers.entry(&store.name).or_insert(store);
        if !nodes.connections.contains_key(&reader.node) {
            *reader = store;
        }
    }
    let mut all = Vec::new();
    for (name, store) in readers {
        all.push((name, nodes.backups(store).await?));
    }
    Ok(all)
}

/// Reads the records that the reachable nodes made when a store left them.
async fn removed_stores(ui: &Ui, workspace: &Workspace, args: &StoreSelection) -> RemovedStores {
    let is_declared = |name: &str| workspace.stores.iter().any(|store| store.name == name);
    let (mut names, mut removed) = (workspace.names_with_role("data_backup"), RemovedStores::new());
    names.retain(|name| args.on.as_deref().is_none_or(|on| on == *name));
    if names.is_empty() || args.store.as_deref().is_some_and(is_declared) {
        return removed;
    }
    let Ok(reached) = connect::connect_with_progress(ui, workspace, &names).await else { return removed };
    let script = format!("cd {HOST_STATE_DIR}/removed-stores && grep -H . -- *");
    for connection in reached.ok.values() {
        let records = connection.run_checked(&script, Duration::from_secs(30)).await.unwrap_or_default();
        for (name, record) in records.lines().filter_map(|line| line.split_once(':')) {
            if is_declared(name) || args.store.as_deref().is_some_and(|wanted| wanted != name) {
                continue;
            }
            let newest =
                |backups: &Option<Vec<Backup>>| backups.as_ref().map(|all| all.last().map(|one| one.time));
            let (known, backups) =
                (removed.entry(sanitize_line(name)).or_default(), serde_json::from_str(record).ok());
            if newest(&backups) > newest(known) {
                *known = backups;
            }
        }
    }
    removed
}
