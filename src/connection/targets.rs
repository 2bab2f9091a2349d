//! Builds the SSH target of each host from the inventory and `ssh.config`, and loads its keys.

use std::collections::BTreeMap;
use std::env;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::keys::{self, SshKeyFiles};
use super::ssh_config::{self, Hop};
use super::{source_location, sudo_password};
use crate::inventory::{Host, HostKeys, JumpHost};
use crate::project::cluster::Cluster;
use crate::report::error::Failure;
use crate::transport::{Keyring, PublicKey, SshTarget, expand_home};
use crate::workspace::Workspace;

/// The system-wide file of trusted host keys.
const GLOBAL_KNOWN_HOSTS: &str = "/etc/ssh/ssh_known_hosts";

/// The credentials that a command loads. Loading them can prompt the user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Credentials {
    None,
    /// Only the keys for jump hosts, which are needed to read the host keys behind them.
    JumpHosts,
    /// All keys and the sudo password.
    All,
}

/// Returns the SSH targets of the named hosts, ready to log in.
pub(crate) async fn ssh_targets(workspace: &Workspace, names: &[&str]) -> Result<Vec<SshTarget>, Failure> {
    let hosts: Vec<&Host> = workspace.hosts.iter().filter(|host| names.contains(&&*host.name)).collect();
    build_targets(workspace, &hosts, Credentials::All).await
}

/// Resolves names of hosts or jump hosts to SSH targets, and also returns the unknown names.
pub(crate) async fn resolve_targets(
    workspace: &Workspace,
    names: &[String],
) -> Result<(Vec<SshTarget>, Vec<String>), Failure> {
    let targets = build_targets(workspace, &Vec::from_iter(&workspace.hosts), Credentials::JumpHosts).await?;
    let hops =
        |target| std::iter::successors(Some(Arc::new(target)), |next: &Arc<SshTarget>| next.via.clone());
    let known: Vec<Arc<SshTarget>> = targets.into_iter().flat_map(hops).collect();
    let find = |name: &String| {
        known.iter().find(|target| &target.name == name).map(|target| SshTarget::clone(target))
    };
    let unknown_names = names.iter().filter(|name| find(name).is_none()).cloned().collect();
    Ok((names.iter().filter_map(find).collect(), unknown_names))
}

/// Returns one target for each host. Hosts that use the same key files share one keyring.
pub(crate) async fn build_targets(
    workspace: &Workspace,
    hosts: &[&Host],
    credentials: Credentials,
) -> Result<Vec<SshTarget>, Failure> {
    let ssh = &workspace.inventory.ssh;
    // A `known_hosts` file named in the inventory replaces OpenSSH's default files.
    let default_files = || vec![home_dir().join(".ssh/known_hosts"), PathBuf::from(GLOBAL_KNOWN_HOSTS)];
    let known_hosts =
        ssh.known_hosts.as_ref().map_or_else(default_files, |path| vec![local_path(&workspace.file, path)]);
    let (mut keyrings, mut targets) = (BTreeMap::<_, Arc<Keyring>>::new(), Vec::new());
    for host in hosts {
        let (mut hops, mut target) = (route(workspace, host)?.into_iter(), None);
        while let Some(hop) = hops.next() {
            let needs_keys =
                credentials == Credentials::All || (credentials == Credentials::JumpHosts && hops.len() > 0);
            let key_set = (hop.identity_files.clone(), hop.certificate_files.clone(), hop.agent.clone());
            if needs_keys && !keyrings.contains_key(&key_set) {
                keyrings.insert(key_set.clone(), Arc::new(load_keyring(workspace, &hop, credentials).await?));
            }
            let is_further = |file: &PathBuf| ssh.known_hosts.is_none() && !known_hosts.contains(file);
            let further = hop.known_hosts.into_iter().filter(|file| is_further(file) && file.is_file());
            target = Some(SshTarget {
                name: hop.name,
                address: hop.address,
                port: hop.port,
                user: hop.user,
                keyring: keyrings.get(&key_set).cloned().unwrap_or_default(),
                known_hosts: known_hosts.iter().cloned().chain(further).collect(),
                key_alias: hop.key_alias,
                accept_new: ssh.host_keys == HostKeys::AcceptNew && workspace.can_write_files,
                connect_timeout: ssh.connect_timeout.length().max(hop.connect_timeout),
                probe_timeout: ssh.probe_timeout.length(),
                via: target.map(Arc::new),
                proxy_command: hop.proxy_command,
            });
        }
        targets.extend(target);
    }
    Ok(targets)
}

/// Returns the hops to `host` in the order of connection. The last hop is the host itself.
fn route(cluster: &Cluster, host: &Host) -> Result<Vec<Hop>, Failure> {
    let ssh = &cluster.inventory.ssh;
    if let Some(file) = &ssh.config {
        return ssh_config::route(&local_path(&cluster.file, file), &cluster.inventory, host);
    }
    let hop = |name: String, address: &str, port: u16, user: &str| Hop {
        name,
        address: address.to_owned(),
        port,
        user: user.to_owned(),
        identity_files: default_keys(),
        agent: env::var_os("SSH_AUTH_SOCK").filter(|path| !path.is_empty()).map(PathBuf::from),
        ..Hop::default()
    };
    let jump = |jump: &JumpHost| {
        hop(jump.to_string(), &jump.host, jump.port, jump.user.as_deref().unwrap_or(&ssh.user))
    };
    let last = hop(host.name.clone(), &host.ssh_host, host.ssh_port, &host.ssh_user);
    Ok(host.ssh_jump.iter().map(jump).chain([last]).collect())
}

async fn load_keyring(
    workspace: &Workspace,
    hop: &Hop,
    credentials: Credentials,
) -> Result<Keyring, Failure> {
    let ssh = &workspace.inventory.ssh;
    // An `IdentityFile` that names a public key selects a key of the agent.
    let (public, private): (Vec<PathBuf>, Vec<PathBuf>) = hop
        .identity_files
        .iter()
        .cloned()
        .partition(|path| path.extension().is_some_and(|ending| ending == "pub"));
    let paths = ssh.key.as_ref().map_or(private, |key| vec![local_path(&workspace.file, key)]);
    let files = SshKeyFiles { is_explicit: paths.len() == 1, paths };
    let keyring = keys::load_keyring(&files, hop.agent.clone().filter(|_| ssh.agent)).await;
    let mut keyring =
        keyring.map_err(|failure| source_location::add_key_hint(&workspace.inventory, failure, "ssh.key"))?;
    keyring.locked.extend(public.iter().filter_map(|path| PublicKey::read_openssh_file(path).ok()));
    keyring.add_certificates(&hop.certificate_files);
    if credentials == Credentials::All {
        keyring.sudo_password = sudo_password::load(workspace)?;
    }
    Ok(keyring)
}

/// Returns the key files that are tried, in this order, if the inventory names none.
pub(crate) fn default_keys() -> Vec<PathBuf> {
    ["id_ed25519", "id_ecdsa", "id_rsa"].map(|name| home_dir().join(".ssh").join(name)).into()
}

fn home_dir() -> PathBuf {
    env::home_dir().unwrap_or_default()
}

/// Resolves a path from the inventory to a file on this machine.
pub(crate) fn local_path(file: &Path, path: &str) -> PathBuf {
    relative_to_inventory(file, &expand_home(Path::new(path), &home_dir()))
}

/// Resolves `path` against the directory of the inventory `file`, whatever the working directory
/// is.
fn relative_to_inventory(file: &Path, path: &Path) -> PathBuf {
    file.parent().map_or_else(|| path.to_owned(), |dir| dir.join(path))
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
