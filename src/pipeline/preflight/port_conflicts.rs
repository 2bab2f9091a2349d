//! Detects other programs that listen on a port that a component is about to open.

use std::collections::BTreeSet;

use crate::facts::{Fact, Facts};
use crate::inventory::Inventory;
use crate::inventory::{Host, Port, ports};
use crate::playbook::expand::Resource;
use crate::playbook::resource::Kind;
use crate::workspace::Workspace;

/// A script that prints one line per TCP listener: address, port, process name, PID and systemd
/// unit. systemd itself listens for a socket unit.
pub(crate) const LISTENERS_QUERY: &str = r#"ss -Hltnp | sed -n 's/^[^ ]* *[0-9]* *[0-9]* *\([^ ]*\):\([0-9]*\) .*users:(("\([^"]*\)",pid=\([0-9]*\).*/\1 \2 \3 \4/p' |
while read -r at port name pid; do
    unit=$(sed -n 's|.*/\([^/]*[.]service\).*|\1|p' "/proc/$pid/cgroup" | head -n 1)
    [ "$pid" != 1 ] || unit=$(systemctl list-sockets --full | sed -n "s/^[^ ]*:$port  *\([^ ]*\).*/\1/p" | head -n 1)
    echo "$at $port $name $pid $unit"
done"#;

#[derive(Debug, PartialEq, Eq)]
struct Listener<'s> {
    address: &'s str,
    port: u16,
    name: &'s str,
    pid: &'s str,
    /// The systemd service or socket of the listener, or an empty string if there is none.
    unit: &'s str,
}

impl<'s> Listener<'s> {
    fn parse(line: &'s str) -> Option<Self> {
        let mut fields = line.split(' ');
        let (address, port, name, pid) =
            (fields.next()?, fields.next()?.parse().ok()?, fields.next()?, fields.next()?);
        Some(Self { address, port, name, pid, unit: fields.next().unwrap_or_default() })
    }

    /// Returns whether the listener is bound to an address that managed services also use: a
    /// wildcard, the host's address or loopback.
    fn has_conflicting_address(&self, host: &Host) -> bool {
        ["*", "0.0.0.0", "[::]", "127.0.0.1", "[::1]"].contains(&self.address)
            || self.address == host.address.to_string()
    }
}

/// Returns a message for each required port that another program is using. `starts` holds the
/// playbooks whose units are about to start on the host.
pub(crate) fn port_conflicts(
    workspace: &Workspace,
    host: &Host,
    starts: &BTreeSet<&str>,
    facts: &Facts,
) -> Vec<String> {
    let unit = |resource: &Resource| {
        let kind = match &resource.kind {
            // An old unit that the same playbook removes is not a conflict, because the removal frees the
            // port.
            Kind::Gone(orphan) if starts.contains(&*resource.playbook) => &orphan.kind,
            kind => kind,
        };
        if let Kind::Unit(unit) = kind { Some(unit.full_name()) } else { None }
    };
    let here = workspace.resources.iter().filter(|resource| resource.host() == Some(&host.name));
    let managed_units: BTreeSet<String> = here.filter_map(unit).collect();
    let output = facts.query_outputs.get(LISTENERS_QUERY).and_then(Fact::present).map_or("", String::as_str);
    let is_foreign = |listener: &Listener<'_>| {
        !managed_units.contains(listener.unit) && listener.has_conflicting_address(host)
    };
    let foreign_listeners: Vec<Listener<'_>> =
        output.lines().filter_map(Listener::parse).filter(is_foreign).collect();
    let describe = |port: &Port| {
        let owner = foreign_listeners.iter().find(|listener| listener.port == port.number)?;
        let unit = if owner.unit.is_empty() { String::new() } else { format!(", {}", owner.unit) };
        let stop = if owner.unit.is_empty() {
            "stop that process".to_owned()
        } else {
            format!("run `systemctl disable --now {}` on that node", owner.unit)
        };
        let other = if port.settable { format!(", or change {}", port.path) } else { String::new() };
        Some(format!(
            "{}: port {} for {} is in use by {} (PID {}{unit}); {stop}{other}",
            host.name, port.number, port.service, owner.name, owner.pid
        ))
    };
    required_ports(&workspace.inventory, host, starts).iter().filter_map(describe).collect()
}

/// Returns the TCP ports that the playbooks in `starts` are about to open on the host.
pub(crate) fn required_ports(inventory: &Inventory, host: &Host, starts: &BTreeSet<&str>) -> Vec<Port> {
    // The SSH port is skipped, because the current connection shows that the SSH server is listening on it.
    let is_about_to_open = |port: &Port| {
        port.protocol == "tcp" && port.number != host.ssh_port && starts.contains(playbook_for_role(port.on))
    };
    ports(inventory, host).into_iter().filter(is_about_to_open).collect()
}

/// Returns the playbook whose unit opens the ports of `role`. For example, Patroni's unit starts PostgreSQL.
fn playbook_for_role(role: &str) -> &str {
    match role {
        "postgres" => "patroni",
        "k3s_node" | "k3s_agent" => "k3s",
        role => role,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::playbook::resource::{Orphan, OrphanAction};

    #[test]
    fn a_port_conflict_names_the_process_and_a_fix() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, include_str!("../../../inventories/lab.toml")).unwrap();
        let workspace = load_workspace(file);
        let output = "127.0.0.1 5432 postgres 812 postgresql@17-main.service\n\
                    0.0.0.0 8008 python3 9 patroni.service\n127.0.0.53 53 systemd-resolve 3 systemd-resolved.service\n\
                    * 2479 etcd 77 \n0.0.0.0 22 sshd 81 ssh@4.service\n";
        let facts = Facts {
            query_outputs: [(LISTENERS_QUERY.to_owned(), Fact::Present(output.to_owned()))].into(),
            ..Facts::default()
        };
        let conflicts = |starts: &[&'static str]| {
            port_conflicts(&workspace, &workspace.hosts[0], &starts.iter().copied().collect(), &facts)
                .join("\n")
        };
        insta::assert_snapshot!(conflicts(&["patroni", "etcd", "dns"]), @"
        node1: port 2479 for etcd's clients is in use by etcd (PID 77); stop that process, or change etcd.client_port
        node1: port 5432 for PostgreSQL is in use by postgres (PID 812, postgresql@17-main.service); run `systemctl disable --now postgresql@17-main.service` on that node, or change postgres.port
        ");
        assert_eq!(conflicts(&["base"]), "", "we are logged in through port 22");
    }

    #[test]
    fn a_service_that_the_playbook_replaces_is_not_a_conflict() {
        let output = Fact::Present("0.0.0.0 53 unbound 9 unbound.service".to_owned());
        let facts =
            Facts { query_outputs: [(LISTENERS_QUERY.to_owned(), output)].into(), ..Facts::default() };
        let refusals = |playbook| {
            let mut workspace =
                load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into());
            let kind = serde_json::from_str(r#"{"unit": {"name": "unbound"}}"#).unwrap();
            let orphan = Orphan {
                kind,
                reason: String::new(),
                action: OrphanAction::Remove { also_removed: BTreeSet::new() },
            };
            workspace.resources.push(Resource::orphaned("node1/unit:unbound", "node1", orphan, playbook));
            port_conflicts(&workspace, &workspace.hosts[0], &["dns"].into(), &facts).len()
        };
        assert_eq!((refusals("dns"), refusals("another")), (0, 1));
    }
}
