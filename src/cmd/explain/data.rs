//! `explain data`: every data store with its nodes, copies, backup and possible loss.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value as Json, json};

use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on;
use crate::component::postgres::operations::unlogged_tables;
use crate::connection::connect;
use crate::health::stores::unprotected_names;
use crate::inventory::Inventory;
use crate::playbook::expand::Store;
use crate::playbook::resource::Kind;
use crate::report::error::{Exit, Failure};
use crate::report::plan::tagged_json;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

const EVERYTHING: &str = "everything";

#[derive(Debug, Default, Serialize)]
struct Row {
    store: String,
    description: String,
    paths: Vec<String>,
    nodes: Vec<String>,
    standbys: Vec<String>,
    /// The number of nodes that have the same data, without the standbys.
    copies: usize,
    backup: Option<String>,
    /// The data that is lost together with all the store's nodes.
    loss: String,
    restore: Option<String>,
    is_protected: bool,
}

pub(super) fn explain_data(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let rows =
        [declared_rows(workspace), undeclared_rows(workspace)].into_iter().flatten().collect::<Vec<_>>();
    for row in &rows {
        ui.json(&tagged_json("store", row))?;
    }
    ui.print(&if rows.is_empty() {
        "The inventory has no persistent data.\n".to_owned()
    } else {
        text(&rows)
    })?;
    if workspace.secrets_path().exists() && workspace.names_with_role("patroni").len() > 1 {
        list_unlogged_tables(ui, workspace)?;
    }
    Ok(Exit::Clean)
}

/// Queries the members for the rows that only the primary has. The rest of the report needs no node, so an
/// unreachable member is not an error.
fn list_unlogged_tables(ui: &Ui, workspace: &Workspace) -> Result<(), Failure> {
    let needs = unlogged_tables::needs(&workspace.inventory).on(&workspace.names_with_role("patroni"));
    let observed = match block_on(connect::observe_hosts(ui, workspace, &needs))? {
        Ok(observed) => observed,
        Err(failure) => {
            ui.note(&format!("Unlogged tables were not checked: {}", failure.message));
            return Ok(());
        }
    };
    for (host, unreachable) in &observed.unreachable {
        ui.note(&format!(
            "Unlogged tables were not checked on {host}, which {}.",
            unreachable.kind.singular_phrase()
        ));
    }
    for (host, facts) in &observed.facts {
        match unlogged_tables::names(&workspace.inventory, facts) {
            Ok(names) if names.is_empty() => {}
            Ok(names) => {
                ui.json(&json!({ "type": "unlogged_tables", "node": host, "tables": names }))?;
                let names = names.join(", ");
                ui.print(&format!(
                    "\nUnlogged tables, whose rows are lost whenever the primary moves: {names}.\n"
                ))?;
            }
            Err(why) => ui.note(&format!("Unlogged tables were not checked on {host}: {why}")),
        }
    }
    Ok(())
}

fn declared_rows(workspace: &Workspace) -> Vec<Row> {
    let (stores, unprotected) = (&workspace.stores, unprotected_names(&workspace.stores));
    let firsts = stores.iter().filter(|store| store.nodes.first() == Some(&store.node));
    let describe = |store: &Store| {
        let standbys = stores.iter().filter(|other| other.name == store.name && other.is_standby);
        let nonempty = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        let mut row = Row {
            store: store.name.clone(),
            description: store.declared.description.clone(),
            paths: store.paths.clone(),
            nodes: store.nodes.to_vec(),
            standbys: standbys.map(|standby| standby.node.clone()).collect(),
            copies: if store.is_replicated { store.nodes.len() } else { 1 },
            backup: nonempty(&store.declared.backup),
            loss: nonempty(&store.declared.loss).unwrap_or_else(|| EVERYTHING.to_owned()),
            restore: nonempty(&store.declared.restore),
            is_protected: !unprotected.contains(&*store.name),
        };
        if store.is_backed_up {
            add_data_backup(&workspace.inventory, store, &mut row);
        }
        row
    };
    let mut rows: Vec<Row> = firsts.map(describe).collect();
    rows.sort_by(|one, other| one.store.cmp(&other.store));
    rows
}

fn add_data_backup(inventory: &Inventory, store: &Store, row: &mut Row) {
    let setting = |path: &str| inventory.setting(path).and_then(Json::as_str).unwrap_or_default();
    let is_on_host = inventory.has_built_in("backup") && setting("backup.repository") != "s3";
    let host = is_on_host.then(|| setting("backup.host"));
    let own_schedule = Some(&*store.declared.schedule).filter(|schedule| !schedule.is_empty());
    let schedule = own_schedule.unwrap_or_else(|| setting("data_backup.schedule"));
    let has_offsite_copy = is_on_host && !setting("backup.offsite").is_empty();
    let offsite = if has_offsite_copy { " and in the bucket" } else { "" };
    let place = host.map_or_else(|| "in the bucket".to_owned(), |host| format!("on {host}{offsite}"));
    row.backup = Some(format!("restic {place}, at {schedule}"));
    row.loss = match host.filter(|host| store.nodes.iter().any(|node| node == host)) {
        Some(_) if has_offsite_copy => "changes since the last off-site copy".to_owned(),
        Some(host) => format!("{EVERYTHING}: {host} also has the backups"),
        None => "changes since the last backup".to_owned(),
    };
    let node = if store.is_replicated || store.nodes.len() == 1 { "" } else { " --on NODE" };
    row.restore = Some(format!("{HACLUSTER} data restore {}{node}", store.name));
}

/// Returns a row for each playbook that creates data directories and has no `[[data]]` table.
fn undeclared_rows(workspace: &Workspace) -> Vec<Row> {
    let is_declared = |name: &str| {
        workspace
            .playbooks
            .iter()
            .any(|one| one.name == name && (one.source.is_built_in || !one.data().is_empty()))
    };
    let mut rows: BTreeMap<&str, Row> = BTreeMap::new();
    for resource in &workspace.resources {
        let (Kind::Directory(directory), Some(node)) = (&resource.kind, resource.host()) else { continue };
        let is_in_store = |store: &Store| store.node == node && store.contains(&directory.path);
        if !directory.data || is_declared(&resource.playbook) || workspace.stores.iter().any(is_in_store) {
            continue;
        }
        let row = rows.entry(&resource.playbook).or_insert_with(|| Row {
            store: resource.playbook.to_string(),
            description: "data directories of a playbook without a [[data]] table".to_owned(),
            copies: 1,
            loss: "unknown: the data is not declared".to_owned(),
            ..Row::default()
        });
        for (list, value) in [(&mut row.paths, &*directory.path), (&mut row.nodes, node)] {
            if !list.iter().any(|known| known == value) {
                list.push(value.to_owned());
            }
        }
    }
    rows.into_values().collect()
}

fn text(rows: &[Row]) -> String {
    let summary = |row: &Row| {
        let copies = match (row.copies, row.nodes.len(), &row.standbys[..]) {
            (copies, _, [_, ..]) => format!("{copies} + standby {}", row.standbys.join(", ")),
            (1, 2.., _) => "1 per node".to_owned(),
            (copies, ..) => copies.to_string(),
        };
        let backup = row.backup.as_deref().unwrap_or(if row.is_protected { "not needed" } else { "NONE" });
        vec![row.store.clone(), row.nodes.join(", "), copies, backup.to_owned(), row.loss.clone()]
    };
    let headings = ["STORE", "NODES", "COPIES", "BACKUP", "LOST WITH ALL ITS NODES"];
    let mut text = format_table(&headings, &rows.iter().map(summary).collect::<Vec<_>>());
    let details = |row: &Row| {
        let contents =
            if row.description.is_empty() { row.paths.join(", ") } else { row.description.clone() };
        vec![row.store.clone(), contents, row.restore.clone().unwrap_or_default()]
    };
    text.push('\n');
    text += &format_table(&["STORE", "CONTENTS", "RESTORE"], &rows.iter().map(details).collect::<Vec<_>>());
    let unprotected: Vec<&str> = rows.iter().filter(|row| !row.is_protected).map(|row| &*row.store).collect();
    if !unprotected.is_empty() {
        text += &format!("\nWithout a backup: {}.\n", unprotected.join(", "));
    }
    text
}
