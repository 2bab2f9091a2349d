//! The `k3s-snapshot` command, which lists the snapshots of K3s's etcd and restores one. After a
//! restore, it runs `apply` to join the other servers.

use clap::{Args, Subcommand};

use super::{apply, consent};
use crate::base::printed_command::HACLUSTER;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::runtime::block_on;
use crate::component::k3s::operations::restore::SnapshotRestore;
use crate::component::k3s::operations::snapshots::{
    LIST_QUERY, SnapshotFile, find_snapshot, parse_snapshots,
};
use crate::connection::{checkout, connect};
use crate::facts::Needs;
use crate::pipeline::snapshot::reachability_exit;
use crate::project::cluster::Cluster;
use crate::project::options::{Globals, SelectArgs};
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::plan::tagged_json;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;

/// List and restore the etcd snapshots of Kubernetes.
#[derive(Debug, Subcommand)]
pub(crate) enum K3sSnapshotCommand {
    /// List the snapshots on the K3s servers, oldest first.
    ///
    /// K3s does not have to be running. Snapshots that are only in S3 are not listed.
    List,
    Restore(K3sRestoreArgs),
}

/// Replace all Kubernetes objects with those of a snapshot.
///
/// Verifies the snapshot, stops all K3s servers, restores the snapshot on its server, and joins the
/// other servers again. Each server keeps its previous data. If the command is interrupted, run it
/// again.
#[derive(Debug, Args)]
pub(crate) struct K3sRestoreArgs {
    /// The snapshot's name, as `k3s-snapshot list` prints it.
    #[arg(value_name = "SNAPSHOT")]
    pub(crate) name: String,
    /// Use the copy on this server, if several servers have the snapshot.
    #[arg(long, value_name = "NODE")]
    pub(crate) on: Option<String>,
    /// Confirm with the cluster's name instead of a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub(crate) confirm: Option<String>,
}

pub(super) fn run(ui: &Ui, globals: &Globals, command: &K3sSnapshotCommand) -> Result<Exit, Failure> {
    let K3sSnapshotCommand::Restore(args) = command else {
        return list(ui, &Workspace::load(globals, SecretsAccess::Skip)?);
    };
    // The restore itself needs no secrets, but it must not begin unless `apply` can follow.
    let workspace = Workspace::load(globals, SecretsAccess::Required)?;
    crate::workspace::checks::overrides::check(&workspace)?;
    block_on(restore(ui, &workspace, args))??;
    let select = SelectArgs { target: vec!["k3s".to_owned()], ..SelectArgs::default() };
    let rejoin = ApplyArgs { auto_approve: true, no_diff: true, select, ..ApplyArgs::default() };
    apply::run(ui, globals, &rejoin).map_err(|failure| {
        failure.hint(format!("the snapshot is restored; run `{HACLUSTER} apply` to join the other servers"))
    })
}

/// Returns the names of the K3s servers, or an error if there are none.
fn server_names(cluster: &Cluster) -> Result<Vec<&str>, Failure> {
    let names = cluster.names_with_role("k3s");
    if names.is_empty() {
        let message = format!("Kubernetes is not configured in {}", cluster.file.display());
        return Err(Failure::new(Reason::Usage, message).hint("add a [k3s] table to enable it"));
    }
    Ok(names)
}

fn list(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let servers = server_names(workspace)?;
    let observed = block_on(connect::observe_hosts(ui, workspace, &Needs::query(LIST_QUERY).on(&servers)))??;
    let mut rows = Vec::new();
    for file in parse_snapshots(&observed.facts)? {
        ui.json(&tagged_json("k3s_snapshot", &file))?;
        let (created, size) = (file.created_text(), format!("{} MiB", file.bytes.div_ceil(1 << 20)));
        rows.push(vec![file.name, file.host, created, size]);
    }
    if rows.is_empty() {
        ui.print("No reachable K3s server has a snapshot.\n")?;
    } else {
        ui.print(&format_table(&["SNAPSHOT", "NODE", "CREATED", "SIZE"], &rows))?;
    }
    for host in observed.unreachable.keys() {
        ui.print_error(&format!("warning: {host} is unreachable, so its snapshots are not listed"));
    }
    Ok(reachability_exit(&observed))
}

async fn restore(ui: &Ui, workspace: &Workspace, args: &K3sRestoreArgs) -> Result<(), Failure> {
    let servers = server_names(workspace)?;
    workspace.check_hosts(&args.on)?;
    let (reached, observed) =
        connect::connect_and_observe_all(ui, workspace, &Needs::query(LIST_QUERY).on(&servers)).await?;
    // A server that keeps running with the old data could become a second cluster.
    if let Some(missing) = servers.iter().find(|name| !observed.facts.contains_key(**name)) {
        let message = format!("cannot restore {}: K3s server {missing} is unreachable", args.name);
        let hint =
            format!("start or reinstall {missing}; if it is permanently lost, remove it from the inventory");
        return Err(Failure::new(Reason::Unreachable, message).hint(hint));
    }
    let snapshot = find_snapshot(parse_snapshots(&observed.facts)?, &args.name, args.on.as_deref())?;
    let hosts = checkout::lock_cluster(ui, workspace, &reached.ok, "k3s-snapshot restore").await?;
    let restore = SnapshotRestore::new(hosts, &servers, &snapshot);
    restore.check().await?;
    show_plan(ui, &snapshot, &restore.kept_path())?;
    let agents = workspace.names_with_role("k3s_agent").into_iter();
    let (agents, unreachable): (Vec<_>, Vec<_>) = agents.partition(|name| reached.ok.contains_key(*name));
    for agent in unreachable {
        ui.print_error(&format!("warning: K3s agent {agent} is unreachable; reboot it after the restore"));
    }
    consent::confirm_cluster_name(ui, workspace.name(), args.confirm.as_deref())?;

    let entry = HistoryEntry::start(ui, workspace, format!("k3s-snapshot restore {}", snapshot.name));
    entry.finish(restore.run(&agents).await)?;
    Ok(ui.print_success(&format!("Restored {} on {}.\n\n", snapshot.name, snapshot.host))?)
}

fn show_plan(ui: &Ui, snapshot: &SnapshotFile, kept_path: &str) -> Result<(), Failure> {
    ui.json(&tagged_json("k3s_restore_plan", snapshot))?;
    Ok(ui.print(&format!(
        "Restore Kubernetes:\n  snapshot  {}\n  created   {}\n  node      {}\n\n\
         All later changes to Kubernetes objects are lost, and the API is unavailable during the restore.\n\
         All pods are restarted, so applications are unavailable until their nodes have rejoined.\n\
         Each server keeps its previous data in {kept_path}.\n\
         The changes in `{HACLUSTER} plan --target k3s` are also applied.\n",
        snapshot.name,
        snapshot.created_text(),
        snapshot.host,
    ))?)
}
