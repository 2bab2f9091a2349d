//! `node drain` and `node undrain`: take a node out of service for maintenance, and return it afterwards.

use std::time::Duration;

use super::leaving::LeavingNode;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::node::args::DrainArgs;
use crate::cmd::runtime::block_on;
use crate::connection::checkout::{self, UnlistedPolicy};
use crate::connection::connect;
use crate::inventory::Host;
use crate::outage::Outage;
use crate::outage::cluster_health::OutageKind;
use crate::pipeline::snapshot::managed_host_names;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::history_entry::HistoryEntry;
use crate::workspace::{Workspace, tolerant_load};

pub(crate) fn drain(ui: &Ui, globals: &Globals, args: &DrainArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Required)?;
    let host = find_host(&workspace, &args.name)?;
    block_on(Box::pin(take_out(ui, &workspace, host, args)))??;
    Ok(Exit::Clean)
}

pub(crate) fn undrain(ui: &Ui, globals: &Globals, name: &str) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    let host = find_host(&workspace, name)?;
    block_on(Box::pin(async {
        let outage = lock(ui, &workspace, host, "undrain", UnlistedPolicy::Warn).await?;
        let entry = HistoryEntry::start(ui, &workspace, format!("node undrain {name}"));
        entry.finish(outage.return_to_service(host).await)
    }))??;
    ui.print_success(&format!("{name} is no longer drained.\n"))?;
    Ok(Exit::Clean)
}

fn find_host<'a>(cluster: &'a Cluster, name: &str) -> Result<&'a Host, Failure> {
    cluster.check_hosts([&name.to_owned()])?;
    let host = cluster.hosts.iter().find(|host| host.name == name && !host.is_hypervisor());
    host.ok_or_else(|| {
        Failure::new(Reason::Usage, format!("{name} is a hypervisor, not a cluster member"))
            .hint("name the node that runs on it")
    })
}

/// Connects to the cluster and locks it for `node COMMAND`. Fails if `host` is unreachable.
async fn lock<'a>(
    ui: &'a Ui,
    workspace: &'a Workspace,
    host: &Host,
    command: &str,
    policy: UnlistedPolicy<'_>,
) -> Result<Outage<'a>, Failure> {
    let reached = connect::connect_with_progress(ui, workspace, &managed_host_names(workspace)).await?;
    if !reached.ok.contains_key(&host.name) {
        let message = format!("cannot {command} {}: the node is unreachable", host.name);
        let cause = reached.failed.get(&host.name).map(|error| &error.why);
        return Err(cause.into_iter().fold(Failure::new(Reason::Unreachable, message), Failure::hint));
    }
    let command = format!("node {command}");
    let (hosts, _) = checkout::lock_cluster_with(ui, workspace, &reached.ok, &command, policy).await?;
    let kind = OutageKind::Drain { allows_downtime: false };
    Ok(Outage { ui, workspace, hosts, unreachable: reached.failed, kind, timeout: Duration::ZERO })
}

async fn take_out(ui: &Ui, workspace: &Workspace, host: &Host, args: &DrainArgs) -> Result<(), Failure> {
    let mut outage = Outage {
        kind: OutageKind::Drain { allows_downtime: args.allow_downtime },
        timeout: Duration::from_secs(args.timeout.into()),
        ..lock(ui, workspace, host, "drain", UnlistedPolicy::Refuse).await?
    };
    let leaving = LeavingNode::inspect(ui, workspace, host, &outage.probers(), outage.kind).await?;
    ui.print(&leaving.describe_effects())?;
    let name = &host.name;
    let entry = HistoryEntry::start(ui, workspace, format!("node drain {name}"));
    let health = entry.finish(outage.take_out(host, async |_, _| Ok(())).await)?;
    let state = match health.check_can_stop(host, OutageKind::Drain { allows_downtime: false }) {
        Ok(()) => format!(
            "{name} has no leader role, and the cluster can run without it. You can restart it or shut it down."
        ),
        Err(why) => format!("{name} is drained, but stopping it causes downtime: {why}."),
    };
    Ok(ui.print_success(&format!("{state}\nAfterwards, run `{HACLUSTER} node undrain {name}`.\n"))?)
}
