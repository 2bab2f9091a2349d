//! Connects to the inventory's hosts: builds their SSH targets, loads the keys and gathers facts.
//!
//! Read-only commands get a `Prober` for each host. Only commands that change hosts should keep the
//! connections.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::keys;
use super::keys::SshKeyFiles;
use super::no_host_error;
use super::source_location;
use super::ssh_host;
use super::sudo_password;
use crate::component::peer_probe;
use crate::error::{Failure, Reason};
use crate::exec::{EventSink, HostResults, connect, now, probe_all};
use crate::facts::{Facts, Needs};
use crate::inventory::{Host, HostKeys, JumpHost};
use crate::plan::ObservedState;
use crate::problem::Problems;
use crate::report::Reporter;
use crate::report::ui::Ui;
use crate::transport::{Connection, Dialer, Keyring, ProbeScript, Prober, SshTarget, expand_home};
use crate::workspace::Workspace;

/// Open connections, by host name.
pub(crate) type HostConnections = BTreeMap<String, Arc<Connection>>;

/// The key files that are tried, in this order, if the inventory names none.
const DEFAULT_KEYS: [&str; 3] = ["id_ed25519", "id_ecdsa", "id_rsa"];

/// The system-wide file of trusted host keys.
const GLOBAL_KNOWN_HOSTS: &str = "/etc/ssh/ssh_known_hosts";

/// The maximum number of connections that a plan keeps open between probes. Each uses about 0.15
/// MB.
const MAX_OPEN_CONNECTIONS: usize = 32;

/// The time in which an open connection must run an empty probe to be reused.
const REUSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The user's home directory and SSH agent socket.
#[derive(Debug)]
struct UserEnvironment {
    home_dir: PathBuf,
    agent_socket: Option<PathBuf>,
}

impl UserEnvironment {
    fn from_env() -> Self {
        let agent = std::env::var_os("SSH_AUTH_SOCK").filter(|path| !path.is_empty());
        Self { home_dir: std::env::home_dir().unwrap_or_default(), agent_socket: agent.map(PathBuf::from) }
    }
}

/// Returns the SSH targets of the named hosts, which authenticate with `keyring`.
pub(crate) fn ssh_targets(workspace: &Workspace, names: &[&str], keyring: &Arc<Keyring>) -> Vec<SshTarget> {
    let home = UserEnvironment::from_env();
    let wanted = |name: &str| names.contains(&name);
    let hosts = workspace.hosts.iter().filter(|host| wanted(&host.name));
    hosts.map(|host| target(workspace, host, &home, keyring)).collect()
}

fn target(workspace: &Workspace, host: &Host, home: &UserEnvironment, keyring: &Arc<Keyring>) -> SshTarget {
    let ssh = &workspace.inventory.ssh;
    // A `known_hosts` file named in the inventory replaces OpenSSH's default files.
    let default_files = || vec![home.home_dir.join(".ssh/known_hosts"), PathBuf::from(GLOBAL_KNOWN_HOSTS)];
    let known_hosts =
        ssh.known_hosts.as_ref().map_or_else(default_files, |path| vec![resolve_path(workspace, home, path)]);
    let hop = |name: String, address: String, port: u16, user: &str, via: Option<Arc<SshTarget>>| SshTarget {
        name,
        address,
        port,
        user: user.to_owned(),
        keyring: Arc::clone(keyring),
        known_hosts: known_hosts.clone(),
        accept_new: ssh.host_keys == HostKeys::AcceptNew && workspace.can_write_files,
        connect_timeout: ssh.connect_timeout.length(),
        via,
    };
    let jump = |via: Option<Arc<SshTarget>>, jump: &JumpHost| {
        let user = jump.user.as_deref().unwrap_or(&ssh.user);
        Some(Arc::new(hop(jump.to_string(), jump.host.clone(), jump.port, user, via)))
    };
    let via = host.ssh_jump.iter().fold(None, jump);
    hop(host.name.clone(), host.ssh_host.clone(), host.ssh_port, &host.ssh_user, via)
}

/// Resolves names of hosts or jump hosts to SSH targets, and also returns the unknown names.
/// Private keys are loaded only if a jump host requires a login.
pub(crate) async fn resolve_targets(
    workspace: &Workspace,
    names: &[String],
) -> Result<(Vec<SshTarget>, Vec<String>), Failure> {
    let has_jump_hosts = workspace.hosts.iter().any(|host| !host.ssh_jump.is_empty());
    let keyring = if has_jump_hosts { Arc::new(load_ssh_keys(workspace).await?) } else { Arc::default() };
    let hosts: Vec<&str> = workspace.hosts.iter().map(|host| host.name.as_str()).collect();
    let hops =
        |target| std::iter::successors(Some(Arc::new(target)), |next: &Arc<SshTarget>| next.via.clone());
    let known: Vec<Arc<SshTarget>> =
        ssh_targets(workspace, &hosts, &keyring).into_iter().flat_map(hops).collect();
    let find = |name: &String| {
        known.iter().find(|target| &target.name == name).map(|target| SshTarget::clone(target))
    };
    let unknown_names = names.iter().filter(|name| find(name).is_none()).cloned().collect();
    Ok((names.iter().filter_map(find).collect(), unknown_names))
}

/// Loads the private keys and the sudo password, prompting if necessary.
pub(crate) async fn load_keyring(workspace: &Workspace) -> Result<Arc<Keyring>, Failure> {
    let keys = load_ssh_keys(workspace).await?;
    Ok(Arc::new(Keyring { sudo_password: sudo_password::load(workspace)?, ..keys }))
}

async fn load_ssh_keys(workspace: &Workspace) -> Result<Keyring, Failure> {
    let (home, ssh) = (UserEnvironment::from_env(), &workspace.inventory.ssh);
    let default_paths = || DEFAULT_KEYS.iter().map(|name| home.home_dir.join(".ssh").join(name)).collect();
    let paths = ssh.key.as_ref().map_or_else(default_paths, |key| vec![resolve_path(workspace, &home, key)]);
    let files = SshKeyFiles { paths, is_explicit: ssh.key.is_some() };
    let keyring = keys::load_keyring(&files, home.agent_socket.clone().filter(|_| ssh.agent)).await;
    keyring.map_err(|failure| source_location::add_key_hint(workspace, failure, "ssh.key"))
}

/// Resolves a path from the inventory to a file on this machine.
pub(crate) fn local_path(workspace: &Workspace, path: &str) -> PathBuf {
    resolve_path(workspace, &UserEnvironment::from_env(), path)
}

fn resolve_path(workspace: &Workspace, home: &UserEnvironment, path: &str) -> PathBuf {
    relative_to_inventory(&workspace.file, &expand_home(Path::new(path), &home.home_dir))
}

/// Resolves `path` against the directory of the inventory `file`, whatever the working directory
/// is.
fn relative_to_inventory(file: &Path, path: &Path) -> PathBuf {
    file.parent().map_or_else(|| path.to_owned(), |dir| dir.join(path))
}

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
    let (targets, dialer) =
        (ssh_targets(workspace, names, &load_keyring(workspace).await?), Dialer::default());
    let prober = |target: SshTarget| (target.name.clone(), Prober::on_demand(target, &dialer));
    Ok(HostResults { ok: targets.into_iter().map(prober).collect(), failed: BTreeMap::new() })
}

/// Keeps the connections in `reached` that still respond, and connects to the other named hosts again.
pub(crate) async fn reconnect_probers(
    workspace: &Workspace,
    names: &[&str],
    keyring: &Arc<Keyring>,
    reached: &mut HostResults<Prober>,
) {
    let empty = ProbeScript::read_only(":");
    let responses = join_all(reached.ok.values().map(|prober| prober.probe(&empty, REUSE_TIMEOUT))).await;
    let open = std::mem::take(&mut reached.ok).into_iter().zip(responses);
    reached.ok = open.filter_map(|(prober, response)| response.is_ok().then_some(prober)).collect();
    let missing: Vec<&str> = names.iter().copied().filter(|name| !reached.ok.contains_key(*name)).collect();
    let mut connected = probers_for(&connect(&ssh_targets(workspace, &missing, keyring), &()).await);
    source_location::annotate_unreachable(workspace, &mut connected.failed);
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
    let keyring = load_keyring(workspace).await?;
    let mut gathered = connect(&ssh_targets(workspace, names, &keyring), sink).await;
    source_location::annotate_unreachable(workspace, &mut gathered.failed);
    Ok(gathered)
}

/// Connects to every host, and returns the connections together with the gathered facts.
pub(crate) async fn connect_and_observe_all(
    ui: &Ui,
    workspace: &Workspace,
    needs: &BTreeMap<String, Needs>,
) -> Result<(HostResults<Arc<Connection>>, ObservedState), Failure> {
    let names: Vec<&str> = workspace.hosts.iter().map(|host| host.name.as_str()).collect();
    let reporter = Reporter::for_read_only(ui);
    let reached = connect_hosts(workspace, &names, &reporter).await;
    let reached = reached.inspect_err(|_| reporter.finish())?;
    let observed = observe(workspace, &probers_for(&reached), needs, &reporter).await;
    reporter.finish();
    Ok((reached, observed?))
}

/// Connects to a node that is no longer in the inventory, using the SSH settings of the first host.
pub(crate) async fn connect_unlisted_node(
    workspace: &Workspace,
    name: &str,
    address: &str,
    sink: &dyn EventSink,
) -> Result<HostResults<Arc<Connection>>, Failure> {
    let keyring = load_keyring(workspace).await?;
    let first: Vec<&str> = workspace.hosts.iter().map(|host| host.name.as_str()).take(1).collect();
    let like = |like| SshTarget { name: name.to_owned(), address: address.to_owned(), ..like };
    let target: Vec<SshTarget> = ssh_targets(workspace, &first, &keyring).into_iter().map(like).collect();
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_relative_to_the_inventory() {
        let resolved = |file: &str, path: &str| {
            relative_to_inventory(Path::new(file), Path::new(path)).display().to_string()
        };
        assert_eq!(resolved("lab/cluster.toml", "keys/id"), "lab/keys/id");
        assert_eq!(resolved("cluster.toml", "keys/id"), "keys/id");
        assert_eq!(resolved("lab/cluster.toml", "/etc/key"), "/etc/key");
    }
}
