//! Detects other programs that listen on a port that a component is about to open.

use std::collections::BTreeSet;

use super::world::World;
use crate::expand::Resource;
use crate::facts::{Fact, Facts};
use crate::inventory::{Host, Port, ports};
use crate::resource::Kind;

/// A script that prints one line per TCP listener: address, port, process name, PID and systemd
/// unit.
pub(super) const ASK: &str = r#"ss -Hltnp | sed -n 's/^[^ ]* *[0-9]* *[0-9]* *\([^ ]*\):\([0-9]*\) .*users:(("\([^"]*\)",pid=\([0-9]*\).*/\1 \2 \3 \4/p' |
while read -r at port name pid; do
    echo "$at $port $name $pid $(sed -n 's|.*/\([^/]*[.]service\).*|\1|p' "/proc/$pid/cgroup" | head -n 1)"
done"#;

#[derive(Debug, PartialEq, Eq)]
struct Listener<'s> {
    at: &'s str,
    port: u16,
    name: &'s str,
    pid: &'s str,
    /// The systemd service that runs the process, or an empty string if there is none.
    unit: &'s str,
}

impl<'s> Listener<'s> {
    fn read(line: &'s str) -> Option<Self> {
        let mut words = line.split(' ');
        let (at, port, name, pid) =
            (words.next()?, words.next()?.parse().ok()?, words.next()?, words.next()?);
        Some(Self { at, port, name, pid, unit: words.next().unwrap_or_default() })
    }

    /// Returns whether the listener is bound to an address that managed services also use: a
    /// wildcard, the host's address or loopback.
    fn is_in_the_way(&self, host: &Host) -> bool {
        ["*", "0.0.0.0", "[::]", "127.0.0.1", "[::1]"].contains(&self.at)
            || self.at == host.address.to_string()
    }
}

/// Returns a message for each required port that another program is using. `starts` holds the
/// playbooks whose units are about to start on the host.
pub(super) fn taken(world: &World, host: &Host, starts: &BTreeSet<&str>, facts: &Facts) -> Vec<String> {
    let unit = |resource: &Resource| {
        let kind = match &resource.kind {
            // A playbook that replaces its own service frees the port itself.
            Kind::Gone(gone) if starts.contains(&*resource.playbook) => &gone.kind,
            kind => kind,
        };
        if let Kind::Unit(unit) = kind { Some(unit.full_name()) } else { None }
    };
    let here = world.resources.iter().filter(|resource| resource.host() == Some(&host.name));
    let ours: BTreeSet<String> = here.filter_map(unit).collect();
    let said = facts.asks.get(ASK).and_then(Fact::present).map_or("", String::as_str);
    let strange = |listener: &Listener<'_>| !ours.contains(listener.unit) && listener.is_in_the_way(host);
    let strangers: Vec<Listener<'_>> = said.lines().filter_map(Listener::read).filter(strange).collect();
    let sentence = |port: &Port| {
        let who = strangers.iter().find(|listener| listener.port == port.number)?;
        let unit = if who.unit.is_empty() { String::new() } else { format!(", {}", who.unit) };
        let stop = if who.unit.is_empty() {
            "stop that process".to_owned()
        } else {
            format!("run `systemctl disable --now {}` on that host", who.unit)
        };
        let other = if port.settable { format!(", or change {}", port.path) } else { String::new() };
        Some(format!(
            "{}: port {} for {} is in use by {} (PID {}{unit}); {stop}{other}",
            host.name, port.number, port.service, who.name, who.pid
        ))
    };
    needed(world, host, starts).iter().filter_map(sentence).collect()
}

/// Returns the TCP ports that the playbooks in `starts` are about to open on the host.
pub(super) fn needed(world: &World, host: &Host, starts: &BTreeSet<&str>) -> Vec<Port> {
    // The SSH port is skipped: the current connection shows that the right program has it.
    let begins = |port: &Port| {
        port.protocol == "tcp" && port.number != host.ssh_port && starts.contains(starter(port.on))
    };
    ports(&world.inventory, host).into_iter().filter(begins).collect()
}

/// Returns the playbook whose unit listens for `role`. For example, Patroni starts PostgreSQL.
fn starter(role: &str) -> &str {
    match role {
        "postgres" => "patroni",
        "k3s_node" | "k3s_agent" => "k3s",
        role => role,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load;
    use crate::resource::{Fate, Gone};

    #[test]
    fn whoever_has_a_port_is_named_with_the_way_out() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, include_str!("../../inventories/lab.toml")).unwrap();
        let world = load(file);
        let said = "127.0.0.1 5432 postgres 812 postgresql@17-main.service\n\
                    0.0.0.0 8008 python3 9 patroni.service\n127.0.0.53 53 systemd-resolve 3 systemd-resolved.service\n\
                    * 2479 etcd 77 \n0.0.0.0 22 sshd 81 ssh@4.service\n";
        let facts =
            Facts { asks: [(ASK.to_owned(), Fact::Present(said.to_owned()))].into(), ..Facts::default() };
        let taken = |starts: &[&'static str]| {
            taken(&world, &world.hosts[0], &starts.iter().copied().collect(), &facts).join("\n")
        };
        insta::assert_snapshot!(taken(&["patroni", "etcd", "dns"]), @"
        node1: port 2479 for etcd's clients is in use by etcd (PID 77); stop that process, or change etcd.client_port
        node1: port 5432 for PostgreSQL is in use by postgres (PID 812, postgresql@17-main.service); run `systemctl disable --now postgresql@17-main.service` on that host, or change postgres.port
        ");
        assert_eq!(taken(&["base"]), "", "we are logged in through port 22");
    }

    #[test]
    fn the_program_that_a_playbook_had_before_is_no_stranger() {
        let said = Fact::Present("0.0.0.0 53 unbound 9 unbound.service".to_owned());
        let facts = Facts { asks: [(ASK.to_owned(), said)].into(), ..Facts::default() };
        let refusals = |playbook| {
            let mut world = load(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into());
            let kind = serde_json::from_str(r#"{"unit": {"name": "unbound"}}"#).unwrap();
            let gone = Gone { kind, reason: String::new(), fate: Fate::Removed { with: BTreeSet::new() } };
            world.resources.push(Resource::gone("node1/unit:unbound", "node1", gone, playbook));
            taken(&world, &world.hosts[0], &["dns"].into(), &facts).len()
        };
        assert_eq!((refusals("dns"), refusals("another")), (0, 1));
    }
}
