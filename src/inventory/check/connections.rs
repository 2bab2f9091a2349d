//! Finds the connections between components that the inventory's own access settings block.

use std::collections::{BTreeMap, BTreeSet};

use super::access::{admitted_sources, is_admitted};
use crate::base::problem::Problem;
use crate::inventory::connection::{Connection, Server};
use crate::inventory::ports::reach;
use crate::inventory::product::connections;
use crate::inventory::{AllowedClients, Cidr, Host, Inventory, PortRule};

const DATABASE_CLIENTS: &str = "postgres.allow";
const PROXY_CLIENTS: &str = "haproxy.allow";
const SSH_CLIENTS: &str = "firewall.ssh_from";

/// Warns about each blocked connection. Opening the port instead would grant access that the user withheld.
pub(crate) fn blocked(inventory: &Inventory) -> Vec<Problem> {
    let is_narrowed =
        [DATABASE_CLIENTS, PROXY_CLIENTS, SSH_CLIENTS].iter().any(|path| inventory.is_written(path));
    if !is_narrowed && inventory.firewall.restrict.is_empty() {
        return Vec::new();
    }
    let hosts = inventory.hosts();
    let reach = reach(inventory, &hosts);
    let all = connections::all(inventory, &hosts);
    let paths = all.iter().filter_map(|connection| NetworkPath::of(inventory, &hosts, connection));
    paths
        .flat_map(|path| [path.login_warning(), path.proxy_warning(), path.firewall_warning(&reach)])
        .flatten()
        .collect()
}

/// A connection with its servers and port resolved.
pub(super) struct NetworkPath<'a> {
    inventory: &'a Inventory,
    connection: &'a Connection<'a>,
    rule: &'a PortRule,
    servers: Vec<&'a Host>,
    port: u16,
}

impl<'a> NetworkPath<'a> {
    pub(super) fn of(
        inventory: &'a Inventory,
        hosts: &'a [Host],
        connection: &'a Connection<'a>,
    ) -> Option<Self> {
        let rule = inventory.port_rule(connection.port, "tcp")?;
        let is_server = |host: &&Host| match connection.server {
            Server::Named(name) => host.name == name && host.has(rule.on),
            Server::WithRole(wanted) => host.has(wanted) && host.has(rule.on),
            Server::OwnNode => {
                host.has(rule.on) && connection.nodes.iter().any(|node| node.name == host.name)
            }
            Server::Any => host.has(rule.on),
        };
        let servers: Vec<&Host> = hosts.iter().filter(is_server).collect();
        let first = servers.first()?;
        let port = if rule.name == "ssh" { first.ssh_port } else { inventory.number(rule)? };
        Some(Self { inventory, connection, rule, servers, port })
    }

    /// Returns the sources that the servers see and that `admitted` lacks, each with the client's node. The
    /// firewall does not filter a node's connections to itself, unless they come from a container.
    fn rejected(&self, admitted: &[Cidr], is_firewall: bool) -> Vec<(&'a Host, Cidr)> {
        let is_filtering = |server: &&&Host| !is_firewall || server.has("firewall");
        let mut sources = Vec::new();
        for &node in &self.connection.nodes {
            let (address, servers) =
                (Cidr::new(node.address, 32), || self.servers.iter().filter(is_filtering));
            if servers().any(|server| server.name == node.name) {
                let local = self.connection.container_network.or((!is_firewall).then_some(address));
                sources.extend(local.map(|source| (node, source)));
            }
            let can_leave_node = !matches!(self.connection.server, Server::OwnNode);
            if can_leave_node && servers().any(|server| server.name != node.name) {
                sources.push((node, address));
            }
        }
        sources.retain(|(_, source)| !is_admitted(admitted, *source));
        sources
    }

    /// Returns the addresses to which the `pg_hba` rules are applied. PostgreSQL sees a proxy's address instead
    /// of the client's, and `PgBouncer` applies the same rules to the client's.
    pub(super) fn login_sources(&self) -> Vec<Cidr> {
        let clients = self.rejected(&[], false).into_iter().map(|(_, source)| source);
        let proxies = self.servers.iter().map(|server| Cidr::new(server.address, 32));
        match self.rule.name {
            "haproxy-write" => proxies.collect(),
            "pgbouncer" => clients.chain(proxies).collect(),
            _ => clients.collect(),
        }
    }

    fn proxy_warning(&self) -> Option<Problem> {
        let listed =
            self.inventory.setting(PROXY_CLIENTS).filter(|_| self.rule.on == "haproxy")?.as_array()?;
        let admitted: Vec<Cidr> =
            listed.iter().filter_map(|network| Cidr::parse(network.as_str()?).ok()).collect();
        let rejected = (!admitted.is_empty()).then(|| self.rejected(&admitted, false))?;
        self.warning(PROXY_CLIENTS, PROXY_CLIENTS, &rejected)
    }

    fn login_warning(&self) -> Option<Problem> {
        let admitted = AllowedClients::Clients.networks(self.inventory);
        let rejected = self.connection.is_login.then(|| self.rejected(&admitted, false))?;
        self.warning(DATABASE_CLIENTS, DATABASE_CLIENTS, &rejected)
    }

    fn firewall_warning(&self, reach: &BTreeMap<&str, Vec<String>>) -> Option<Problem> {
        let firewall = Some(&self.inventory.firewall).filter(|firewall| firewall.enabled.on())?;
        let admitted =
            admitted_sources(self.inventory, reach.get(self.rule.name)?, (self.port, "tcp"), &self.servers);
        let rejected = self.rejected(&admitted, true);
        let restriction = self.inventory.restriction(self.rule);
        match firewall.restrict.iter().position(|one| restriction.is_some_and(|own| own.port == one.port)) {
            Some(index) => {
                let table = format!("firewall.restrict[{index}]");
                self.warning(&format!("{table}.port"), &format!("{table}.networks"), &rejected)
            }
            None if self.rule.name == "ssh" => self.warning(SSH_CLIENTS, SSH_CLIENTS, &rejected),
            // `login_warning` reports the same setting.
            None if self.connection.is_login => None,
            None => self.warning(DATABASE_CLIENTS, DATABASE_CLIENTS, &rejected),
        }
    }

    /// Returns a warning at `path` that suggests adding the rejected sources to `list`.
    fn warning(&self, path: &str, list: &str, rejected: &[(&Host, Cidr)]) -> Option<Problem> {
        if rejected.is_empty() || !self.inventory.is_written(path) {
            return None;
        }
        let nodes: BTreeSet<&str> = rejected.iter().map(|(node, _)| &*node.name).collect();
        let sources: BTreeSet<String> = rejected.iter().map(|(_, source)| format!("\"{source}\"")).collect();
        let setting = if path == list { format!("`{path}`") } else { "`[[firewall.restrict]]`".to_owned() };
        let message = format!(
            "{setting} keeps {} on {} from connecting to port {} ({})",
            self.connection.client,
            Vec::from_iter(nodes).join(", "),
            self.port,
            self.rule.service
        );
        let help = format!("add {} to `{list}`", Vec::from_iter(sources).join(", "));
        Some(self.inventory.problem("HAC-W350", path, message).warning().help(help))
    }
}
