//! Connects to the inventory's hosts and gathers facts.
//!
//! Read-only commands get a `Prober` for each host. Only commands that change hosts should keep the
//! connections.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::targets::{Credentials, build_targets, ssh_targets};
use super::{no_host_error, source_location, ssh_host};
use crate::base::problem::Problems;
use crate::connection::peer_probe;
use crate::exec::{EventSink, HostResults, connect, now, probe_all};
use crate::facts::{Facts, Needs};
use crate::inventory::Host;
use crate::plan::ObservedState;
use crate::project::cluster::Cluster;
use crate::report::Reporter;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::{Connection, Dialer, ProbeScript, Prober, SshTarget};
use crate::workspace::Workspace;

/// Open connections, by host name.
pub(crate) type HostConnections = BTreeMap<String, Arc<Connection>>;

/// The maximum number of connections that a plan keeps open between probes. Each uses about 0.15
/// MB.
const MAX_OPEN_CONNECTIONS: usize = 32;

/// The time in which an open connection must run an empty probe to be reused.
const REUSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Connects to the named hosts and returns only read-only handles.
pub(crate) async fn connect_probers(
    workspace: &Workspace,
    names: &[&str],
    sink: &dyn EventSink,
) -> Result<HostResults<Prober>, Failure> {
    Ok(probers_for(&connect_hosts(workspace, names, sink).await?))
}

/// Returns read-only connections for a command that probes every named host.
///
/// With more than `MAX_OPEN_CONNECTIONS` hosts, each host is connected on demand, so an unreachable host is
/// detected only when it is probed.
pub(crate) async fn connect_probers_lazily(
    workspace: &Workspace,
    names: &[&str],
    sink: &dyn EventSink,
) -> Result<HostResults<Prober>, Failure> {
    if names.len() <= MAX_OPEN_CONNECTIONS {
        return connect_probers(workspace, names, sink).await;
    }
    let (targets, dialer) = (ssh_targets(workspace, names).await?, Dialer::default());
    let prober = |target: SshTarget| (target.name.clone(), Prober::on_demand(target, &dialer));
    Ok(HostResults { ok: targets.into_iter().map(prober).collect(), failed: BTreeMap::new() })
}

/// Keeps the connections in `reached` that still respond, and connects to the other targets again.
pub(crate) async fn reconnect_probers(
    cluster: &Cluster,
    targets: &[SshTarget],
    reached: &mut HostResults<Prober>,
) {
    let empty = ProbeScript::read_only(":");
    let responses = join_all(reached.ok.values().map(|prober| prober.probe(&empty, REUSE_TIMEOUT))).await;
    let open = std::mem::take(&mut reached.ok).into_iter().zip(responses);
    reached.ok = open.filter_map(|(prober, response)| response.is_ok().then_some(prober)).collect();
    let missing: Vec<SshTarget> =
        targets.iter().filter(|target| !reached.ok.contains_key(&target.name)).cloned().collect();
    let mut connected = probers_for(&connect(&missing, &()).await);
    source_location::annotate_unreachable(cluster, &mut connected.failed);
    reached.ok.extend(connected.ok);
    reached.failed = connected.failed;
}

/// Returns a read-only prober for each open connection.
pub(crate) fn probers_for(connections: &HostResults<Arc<Connection>>) -> HostResults<Prober> {
    let prober =
        |(host, connection): (&String, &Arc<Connection>)| (host.clone(), Prober::new(Arc::clone(connection)));
    HostResults { ok: connections.ok.iter().map(prober).collect(), failed: connections.failed.clone() }
}

pub(crate) async fn connect_hosts(
    workspace: &Workspace,
    names: &[&str],
    sink: &dyn EventSink,
) -> Result<HostResults<Arc<Connection>>, Failure> {
    let mut gathered = connect(&ssh_targets(workspace, names).await?, sink).await;
    source_location::annotate_unreachable(workspace, &mut gathered.failed);
    Ok(gathered)
}

/// Like [`connect_hosts`], with a progress display of its own.
pub(crate) async fn connect_with_progress(
    ui: &Ui,
    workspace: &Workspace,
    names: &[&str],
) -> Result<HostResults<Arc<Connection>>, Failure> {
    connect_hosts(workspace, names, &Reporter::for_read_only(ui)).await
}

/// Connects to the hosts in `needs`, and returns their facts.
pub(crate) async fn observe_hosts(
    ui: &Ui,
    workspace: &Workspace,
    needs: &BTreeMap<String, Needs>,
) -> Result<ObservedState, Failure> {
    let names: Vec<&str> = needs.keys().map(String::as_str).collect();
    Ok(connect_and_observe(ui, workspace, &names, needs).await?.1)
}

/// Connects to every host, and returns the connections together with the gathered facts.
pub(crate) async fn connect_and_observe_all(
    ui: &Ui,
    workspace: &Workspace,
    needs: &BTreeMap<String, Needs>,
) -> Result<(HostResults<Arc<Connection>>, ObservedState), Failure> {
    connect_and_observe(ui, workspace, &workspace.host_names(), needs).await
}

pub(crate) async fn connect_and_observe(
    ui: &Ui,
    workspace: &Workspace,
    names: &[&str],
    needs: &BTreeMap<String, Needs>,
) -> Result<(HostResults<Arc<Connection>>, ObservedState), Failure> {
    let reporter = Reporter::for_read_only(ui);
    let reached = connect_hosts(workspace, names, &reporter).await?;
    let observed = observe(workspace, &probers_for(&reached), needs, &reporter).await?;
    Ok((reached, observed))
}

/// Connects to a node that is no longer in the inventory, using the SSH settings of the first host.
pub(crate) async fn connect_unlisted_node(
    workspace: &Workspace,
    name: &str,
    address: &str,
    sink: &dyn EventSink,
) -> Result<HostResults<Arc<Connection>>, Failure> {
    let like = |like: &Host| Host { name: name.to_owned(), ssh_host: address.to_owned(), ..like.clone() };
    let host = workspace.hosts.first().map(like);
    let target = build_targets(workspace, &Vec::from_iter(&host), Credentials::All).await?;
    Ok(connect(&target, sink).await)
}

/// Probes each host once, then queries the reachable hosts about the unreachable ones. Fails if no
/// host is reachable.
pub(crate) async fn observe(
    workspace: &Workspace,
    reached: &HostResults<Prober>,
    needs: &BTreeMap<String, Needs>,
    sink: &dyn EventSink,
) -> Result<ObservedState, Failure> {
    let probed: HostResults<Facts> = probe_all(&reached.ok, needs, sink).await;
    let (mut unreachable, mut lost) = (reached.failed.clone(), probed.failed);
    source_location::annotate_unreachable(workspace, &mut lost);
    unreachable.extend(lost);
    if probed.ok.is_empty() && !unreachable.is_empty() {
        return Err(no_host_error::no_usable_host_error(workspace, &unreachable));
    }
    Problems::check(ssh_host::swapped_nodes(workspace, &probed.ok))?;
    let mut observed = ObservedState::new(probed.ok, unreachable, now());
    observed.renames = workspace.renames();
    let peer_queries = peer_probe::peer_probes(&workspace.hosts, workspace.vip(), needs, &observed);
    if !peer_queries.is_empty() {
        observed.update(probe_all(&reached.ok, &peer_queries, sink).await.ok, now());
    }
    Ok(observed)
}

/// Fails on a split brain, because a plan would overwrite one of the two clusters. Also fails if a newer
/// release of hacluster wrote a host's ledger.
pub(crate) fn check_single_cluster(observed: &ObservedState) -> Result<(), Failure> {
    observed.check_ledger_formats()?;
    let split_brain = observed.view.services.split_brain_messages();
    if split_brain.is_empty() {
        return Ok(());
    }
    let failure = Failure::new(
        Reason::SplitBrain,
        "split brain: the nodes do not form a single cluster; nothing was changed",
    );
    let failure = split_brain.into_iter().fold(failure, Failure::hint);
    Err(failure.hint(
        "decide which cluster to keep, back up and stop the members of the other, then run this command again",
    ))
}

/// Opens a read-only connection to one host.
pub(crate) async fn open_prober(target: &SshTarget) -> Result<Prober, String> {
    let connection = Box::pin(Connection::open(target, &Dialer::default())).await;
    Ok(Prober::new(Arc::new(connection.map_err(|error| error.to_string())?)))
}
