//! Owns the way to the hosts: where they are, which keys, and reading them.
//! Hands out probers; only `apply` may keep connections.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::keys::{self, Files};
use super::no_host;
use super::place;
use super::world::World;
use crate::component::hearsay;
use crate::error::{Failure, Reason};
use crate::exec::{Gathered, Sink, connect, now, probe_all};
use crate::facts::{Facts, Needs};
use crate::inventory::{Host, HostKeys, JumpHost};
use crate::plan::Observed;
use crate::report::Reporter;
use crate::report::ui::Ui;
use crate::transport::{Connection, Dialer, Keyring, Prober, Target, expand_home};

/// Open connections, by host.
pub(super) type Links = BTreeMap<String, Arc<Connection>>;

/// Keys that ssh tries when none is named, in its order.
const DEFAULT_KEYS: [&str; 3] = ["id_ed25519", "id_ecdsa", "id_rsa"];

/// Host keys an administrator pinned for all users of this machine.
const GLOBAL_KNOWN_HOSTS: &str = "/etc/ssh/ssh_known_hosts";

/// Most connections that a plan keeps open for its next questions. Each takes 0.15 MB (measured).
const KEPT: usize = 32;

/// What the environment tells of the user.
#[derive(Debug)]
struct Home {
    folder: PathBuf,
    agent: Option<PathBuf>,
}

impl Home {
    fn read() -> Self {
        let agent = std::env::var_os("SSH_AUTH_SOCK").filter(|path| !path.is_empty());
        Self { folder: std::env::home_dir().unwrap_or_default(), agent: agent.map(PathBuf::from) }
    }
}

/// The ways to hosts; `keyring` is what logs in there.
pub(super) fn targets(world: &World, names: &[&str], keyring: &Arc<Keyring>) -> Vec<Target> {
    let home = Home::read();
    let wanted = |name: &str| names.contains(&name);
    let hosts = world.hosts.iter().filter(|host| wanted(&host.name));
    hosts.map(|host| target(world, host, &home, keyring)).collect()
}

fn target(world: &World, host: &Host, home: &Home, keyring: &Arc<Keyring>) -> Target {
    let ssh = &world.inventory.ssh;
    // A file that is named is the only one that counts; else those of ssh do.
    let usual = || vec![home.folder.join(".ssh/known_hosts"), PathBuf::from(GLOBAL_KNOWN_HOSTS)];
    let known_hosts = ssh.known_hosts.as_ref().map_or_else(usual, |path| vec![resolve(world, home, path)]);
    let hop = |name: String, address: String, port: u16, user: &str, via: Option<Arc<Target>>| Target {
        name,
        address,
        port,
        user: user.to_owned(),
        keyring: Arc::clone(keyring),
        known_hosts: known_hosts.clone(),
        accept_new: ssh.host_keys == HostKeys::AcceptNew,
        connect_timeout: ssh.connect_timeout.length(),
        via,
    };
    let jump = |via: Option<Arc<Target>>, jump: &JumpHost| {
        let user = jump.user.as_deref().unwrap_or(&ssh.user);
        Some(Arc::new(hop(jump.to_string(), jump.host.clone(), jump.port, user, via)))
    };
    let via = host.ssh_jump.iter().fold(None, jump);
    hop(host.name.clone(), host.address.to_string(), host.ssh_port, &host.ssh_user, via)
}

/// The ways to what is named, a host or a jump host as the inventory writes it,
/// and the names that mean nothing. Only jump hosts on a way need our keys.
pub(super) async fn ways(world: &World, names: &[String]) -> Result<(Vec<Target>, Vec<String>), Failure> {
    let through = world.hosts.iter().any(|host| !host.ssh_jump.is_empty());
    let keyring = if through { keyring(world).await? } else { Arc::default() };
    let hosts: Vec<&str> = world.hosts.iter().map(|host| host.name.as_str()).collect();
    let way = |target| std::iter::successors(Some(Arc::new(target)), |next: &Arc<Target>| next.via.clone());
    let known: Vec<Arc<Target>> = targets(world, &hosts, &keyring).into_iter().flat_map(way).collect();
    let find =
        |name: &String| known.iter().find(|target| &target.name == name).map(|target| Target::clone(target));
    let strangers = names.iter().filter(|name| find(name).is_none()).cloned().collect();
    Ok((names.iter().filter_map(find).collect(), strangers))
}

/// Reads the keys, and asks for a passphrase where that is needed.
async fn keyring(world: &World) -> Result<Arc<Keyring>, Failure> {
    let (home, ssh) = (Home::read(), &world.inventory.ssh);
    let usual = || DEFAULT_KEYS.iter().map(|name| home.folder.join(".ssh").join(name)).collect();
    let paths = ssh.key.as_ref().map_or_else(usual, |key| vec![resolve(world, &home, key)]);
    let files = Files { paths, named: ssh.key.is_some() };
    let keyring = keys::keyring(&files, home.agent.clone().filter(|_| ssh.agent)).await;
    keyring.map(Arc::new).map_err(|failure| place::hint(world, failure, "ssh.key"))
}

/// A file that the inventory names.
pub(super) fn local(world: &World, path: &str) -> PathBuf {
    resolve(world, &Home::read(), path)
}

fn resolve(world: &World, home: &Home, path: &str) -> PathBuf {
    beside(&world.file, &expand_home(Path::new(path), &home.folder))
}

/// Paths in an inventory are relative to it, wherever one stands.
fn beside(file: &Path, path: &Path) -> PathBuf {
    file.parent().map_or_else(|| path.to_owned(), |folder| folder.join(path))
}

/// Connects, and hands out handles that cannot write: no connection is kept.
pub(super) async fn probers(
    world: &World,
    names: &[&str],
    sink: &dyn Sink,
) -> Result<Gathered<Prober>, Failure> {
    Ok(handles(&connections(world, names, sink).await?))
}

/// The same for a command that probes every one of them. Many hosts are dialled when their turn
/// comes, so only the probe tells who is away.
pub(super) async fn survey(
    world: &World,
    names: &[&str],
    sink: &dyn Sink,
) -> Result<Gathered<Prober>, Failure> {
    if names.len() <= KEPT {
        return probers(world, names, sink).await;
    }
    let (targets, dialer) = (targets(world, names, &keyring(world).await?), Dialer::default());
    let prober = |target: Target| (target.name.clone(), Prober::on_demand(target, &dialer));
    Ok(Gathered { ok: targets.into_iter().map(prober).collect(), failed: BTreeMap::new() })
}

/// Probers beside connections, for `apply`.
pub(super) fn handles(connections: &Gathered<Arc<Connection>>) -> Gathered<Prober> {
    let prober =
        |(host, connection): (&String, &Arc<Connection>)| (host.clone(), Prober::new(Arc::clone(connection)));
    Gathered { ok: connections.ok.iter().map(prober).collect(), failed: connections.failed.clone() }
}

pub(super) async fn connections(
    world: &World,
    names: &[&str],
    sink: &dyn Sink,
) -> Result<Gathered<Arc<Connection>>, Failure> {
    let keyring = keyring(world).await?;
    let mut gathered = connect(&targets(world, names, &keyring), sink).await;
    place::away(world, &mut gathered.failed);
    Ok(gathered)
}

/// Connections to all hosts that answer, and what those say.
pub(super) async fn everyone(
    ui: &Ui,
    world: &World,
    needs: &BTreeMap<String, Needs>,
) -> Result<(Gathered<Arc<Connection>>, Observed), Failure> {
    let names: Vec<&str> = world.hosts.iter().map(|host| host.name.as_str()).collect();
    let reporter = Reporter::reading(ui);
    let reached = connections(world, &names, &reporter).await;
    let reached = reached.inspect_err(|_| reporter.finish())?;
    let observed = observe(world, &handles(&reached), needs, &reporter).await;
    reporter.finish();
    Ok((reached, observed?))
}

/// Connects to a machine that is no longer in the file, as its first host is reached.
pub(super) async fn stranger(
    world: &World,
    name: &str,
    address: &str,
    sink: &dyn Sink,
) -> Result<Gathered<Arc<Connection>>, Failure> {
    let keyring = keyring(world).await?;
    let first: Vec<&str> = world.hosts.iter().map(|host| host.name.as_str()).take(1).collect();
    let like = |like| Target { name: name.to_owned(), address: address.to_owned(), ..like };
    let target: Vec<Target> = targets(world, &first, &keyring).into_iter().map(like).collect();
    Ok(connect(&target, sink).await)
}

/// Probes everybody once, and asks those that answer about those that do not. Fails
/// where not one host answers.
pub(super) async fn observe(
    world: &World,
    reached: &Gathered<Prober>,
    needs: &BTreeMap<String, Needs>,
    sink: &dyn Sink,
) -> Result<Observed, Failure> {
    let probed: Gathered<Facts> = probe_all(&reached.ok, needs, sink).await;
    let (mut unreachable, mut lost) = (reached.failed.clone(), probed.failed);
    place::away(world, &mut lost);
    unreachable.extend(lost);
    if probed.ok.is_empty() && !unreachable.is_empty() {
        return Err(no_host::failure(world, &unreachable));
    }
    let mut observed = Observed::new(probed.ok, unreachable, now());
    observed.renames = world.renames();
    let others = hearsay::questions(&world.hosts, world.vip(), needs, &observed);
    if !others.is_empty() {
        observed.update(probe_all(&reached.ok, &others, sink).await.ok, now());
    }
    Ok(observed)
}

/// There must be one cluster to plan for: of two, one would be overwritten.
pub(super) fn one_cluster(observed: &Observed) -> Result<(), Failure> {
    let divided = observed.view.services.divided();
    if divided.is_empty() {
        return Ok(());
    }
    let failure = Failure::new(Reason::Divided, "the hosts are not one cluster: nothing is done to them");
    let failure = divided.into_iter().fold(failure, Failure::hint);
    Err(failure.hint("stop what must not be there, by hand and with a copy of its data; then run this again"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_relative_to_the_inventory() {
        let beside = |file: &str, path: &str| beside(Path::new(file), Path::new(path)).display().to_string();
        assert_eq!(beside("lab/cluster.toml", "keys/id"), "lab/keys/id");
        assert_eq!(beside("cluster.toml", "keys/id"), "keys/id");
        assert_eq!(beside("lab/cluster.toml", "/etc/key"), "/etc/key");
    }
}
