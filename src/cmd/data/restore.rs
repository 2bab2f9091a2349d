//! `data restore` and `data accept`, the two ways to continue after a store has lost its data.

use futures_util::future::join_all;
use serde_json::json;

use super::{Backup, Nodes, select};
use crate::base::printed_command::HACLUSTER;
use crate::cmd::consent;
use crate::cmd::data::args::{DataAcceptArgs, DataRestoreArgs};
use crate::connection::checkout::lock_cluster;
use crate::playbook::expand::Store;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;

pub(super) async fn restore(ui: &Ui, workspace: &Workspace, args: &DataRestoreArgs) -> Result<Exit, Failure> {
    let (stores, name) = (targets(workspace, &args.target)?, &args.target.store);
    let nodes = connect_to_all(ui, workspace, &stores).await?;
    let _lock = lock_cluster(ui, workspace, &nodes.connections, "data restore").await?;
    let backups = nodes.backups(stores[0]).await?;
    let backup = find_backup(&backups, &stores, args)?;
    ui.print(&format!(
        "The data of {name} on {} will be replaced with the backup {}, taken on {} at {}.\n\
         The service stops during the replacement. Its current data is kept on the node.\n",
        node_names(&stores),
        backup.id,
        backup.node,
        backup.time_text()
    ))?;
    consent::confirm_cluster_name(ui, workspace.name(), args.target.confirm.as_deref())?;
    let arguments = format!("{} --backup {}", selector(&stores), backup.id);
    let entry = HistoryEntry::start(ui, workspace, format!("data restore {arguments}"));
    let fetched: Vec<&str> = [&backup.id].into_iter().chain(&args.map).map(String::as_str).collect();
    entry.finish(replace_data(&nodes, &stores, &fetched, &arguments).await)?;
    let restored: Vec<&str> = stores.iter().map(|store| &*store.node).collect();
    ui.json(&json!({ "type": "data_restored", "store": name, "nodes": restored, "backup": backup }))?;
    ui.print_success(&format!(
        "Restored {name}. If its service was not running, start it with `{HACLUSTER} apply`.\n"
    ))?;
    Ok(Exit::Clean)
}

fn find_backup<'b>(
    backups: &'b [Backup],
    stores: &[&Store],
    args: &DataRestoreArgs,
) -> Result<&'b Backup, Failure> {
    let name = &args.target.store;
    let is_wanted =
        |one: &&Backup| if args.backup == "latest" { one.is_latest } else { one.id == args.backup };
    match backups.iter().filter(is_wanted).collect::<Vec<_>>()[..] {
        [backup] => Ok(backup),
        [] => {
            let message = format!("{name} has no backup `{}` for {}", args.backup, node_names(stores));
            Err(Failure::new(Reason::Usage, message)
                .hint(format!("`{HACLUSTER} data list {name}` shows the backups")))
        }
        ref several => {
            let message = format!("several nodes with separate data have left {name}");
            let command = format!("{HACLUSTER} data restore {} --backup", selector(stores));
            let hints =
                several.iter().map(|one| format!("for the data of {}, run `{command} {}`", one.node, one.id));
            Err(hints.fold(Failure::new(Reason::Usage, message), Failure::hint))
        }
    }
}

/// Performs each phase on all nodes before the next, so that no replica keeps or spreads the previous data.
async fn replace_data(
    nodes: &Nodes<'_>,
    stores: &[&Store],
    fetched: &[&str],
    arguments: &str,
) -> Result<(), Failure> {
    let unchanged = |failure: Failure| failure.hint("the data was not changed");
    let unfinished = |failure: Failure| {
        failure.hint(format!(
            "the restore is not complete; finish it with `{HACLUSTER} data restore {arguments}`"
        ))
    };
    let not_started = |failure: Failure| {
        failure.hint(format!("the data was restored; start the service with `{HACLUSTER} apply`"))
    };
    run_phase(nodes, stores, "fetch", fetched).await.map_err(unchanged)?;
    run_phase(nodes, stores, "stop", &[]).await.map_err(unfinished)?;
    run_phase(nodes, stores, "replace", &[]).await.map_err(unfinished)?;
    run_phase(nodes, stores, "start", &[]).await.map_err(not_started)
}

async fn run_phase(
    nodes: &Nodes<'_>,
    stores: &[&Store],
    phase: &str,
    arguments: &[&str],
) -> Result<(), Failure> {
    for output in join_all(stores.iter().map(|store| nodes.call(store, phase, arguments))).await {
        nodes.ui.print(&output?)?;
    }
    Ok(())
}

pub(super) async fn accept(ui: &Ui, workspace: &Workspace, args: &DataAcceptArgs) -> Result<Exit, Failure> {
    let stores = targets(workspace, args)?;
    let nodes = connect_to_all(ui, workspace, &stores).await?;
    let _lock = lock_cluster(ui, workspace, &nodes.connections, "data accept").await?;
    ui.print(&format!(
        "{} will continue on {} without the data of its backups, which expire as new ones are taken.\n",
        args.store,
        node_names(&stores)
    ))?;
    consent::confirm_cluster_name(ui, workspace.name(), args.confirm.as_deref())?;
    let entry = HistoryEntry::start(ui, workspace, format!("data accept {}", selector(&stores)));
    entry.finish(run_phase(&nodes, &stores, "accept", &[]).await)?;
    let accepted: Vec<&str> = stores.iter().map(|store| &*store.node).collect();
    ui.json(&json!({ "type": "data_accepted", "store": args.store, "nodes": accepted }))?;
    ui.print_success(&format!("Start the service with `{HACLUSTER} apply`.\n"))?;
    Ok(Exit::Clean)
}

/// Returns one node's part of a store, or all parts of a replicated store.
fn targets<'w>(workspace: &'w Workspace, args: &DataAcceptArgs) -> Result<Vec<&'w Store>, Failure> {
    let stores = select(workspace, Some(&args.store), args.on.as_deref())?;
    let usage = |message: String, hint: String| Err(Failure::new(Reason::Usage, message).hint(hint));
    match &stores[..] {
        [store] if store.is_replicated && store.nodes.len() > 1 => usage(
            format!("{} is replicated, so all its nodes change together", store.name),
            "omit --on".to_owned(),
        ),
        [first, _, ..] if !first.is_replicated => usage(
            format!("{} has separate data on {}", first.name, node_names(&stores)),
            format!("choose a node, such as --on {}", first.node),
        ),
        _ => Ok(stores),
    }
}

async fn connect_to_all<'a>(
    ui: &'a Ui,
    workspace: &Workspace,
    stores: &[&Store],
) -> Result<Nodes<'a>, Failure> {
    let nodes = Nodes::connect(ui, workspace, stores).await?;
    match stores.iter().find(|store| !nodes.connections.contains_key(&store.node)) {
        None => Ok(nodes),
        Some(Store { name, node, .. }) => Err(Failure::new(
            Reason::Unreachable,
            format!("nothing was changed: node {node} of {name} is unreachable"),
        )
        .hint(format!("start {node}, or move the store to other nodes in the inventory"))),
    }
}

fn node_names(stores: &[&Store]) -> String {
    stores.iter().map(|store| &*store.node).collect::<Vec<_>>().join(", ")
}

/// Returns the arguments that select `stores`.
fn selector(stores: &[&Store]) -> String {
    let Store { name, node, is_replicated, .. } = stores[0];
    if *is_replicated { name.clone() } else { format!("{name} --on {node}") }
}
