//! `explain ports`: every listening port, with the sources that may reach it and its authentication.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::inventory::check::access::{admitted_sources, anyone};
use crate::inventory::check::ports::NODE_PORTS;
use crate::inventory::ports::{ports, ports_of_row, reach};
use crate::inventory::product::overlay::{ManagementOverlay, Overlay};
use crate::inventory::product::port_map::is_loopback_only;
use crate::inventory::{Cidr, Host, Inventory};
use crate::project::cluster::Cluster;
use crate::report::error::{Exit, Failure};
use crate::report::plan::tagged_json;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Access {
    /// The node has no firewall, or the traffic bypasses it.
    Unfiltered,
    Anyone,
    Restricted,
    /// The firewall admits no other machine.
    Closed,
    Loopback,
}

/// A port or a range of ports. The most exposed listeners sort first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Listener {
    access: Access,
    port: u16,
    last_port: u16,
    protocol: String,
    service: String,
    sources: Vec<Cidr>,
    authentication: Option<&'static str>,
}

#[derive(Debug, Serialize)]
struct Row<'w> {
    #[serde(flatten)]
    listener: Listener,
    nodes: Vec<&'w str>,
}

impl Listener {
    fn unfiltered(port: u16, protocol: &str, service: &str) -> Self {
        let (protocol, service) = (protocol.to_owned(), service.to_owned());
        Self {
            access: Access::Unfiltered,
            port,
            last_port: port,
            protocol,
            service,
            sources: vec![anyone()],
            authentication: None,
        }
    }

    fn on_loopback(self) -> Self {
        Self { access: Access::Loopback, sources: Vec::new(), ..self }
    }

    /// Applies the firewall of `host`. `managed` holds the sources that the port map gives to the port.
    fn behind_firewall(self, inventory: &Inventory, host: &Host, managed: &[String]) -> Self {
        let is_own = || {
            ports(inventory, host)
                .iter()
                .any(|own| (own.number, own.protocol) == (self.port, &*self.protocol))
        };
        if !host.has("firewall")
            || !(inventory.firewall.drop_other_ports || self.protocol == "vrrp" || is_own())
        {
            return self;
        }
        let all =
            BTreeSet::from_iter(admitted_sources(inventory, managed, (self.port, &self.protocol), &[host]));
        let is_widest = |source: &Cidr| !all.iter().any(|other| other != source && other.includes(*source));
        let sources: Vec<Cidr> = all.iter().copied().filter(is_widest).collect();
        let access = match sources[..] {
            [] => Access::Closed,
            [only] if only == anyone() => Access::Anyone,
            _ => Access::Restricted,
        };
        Self { access, sources, ..self }
    }

    fn covers(&self, other: &Self) -> bool {
        self.protocol == other.protocol && (self.port..=self.last_port).contains(&other.port)
    }

    fn is_continued_by(&self, next: &Self) -> bool {
        self.last_port.checked_add(1) == Some(next.port)
            && (self.access, &self.protocol, &self.service, &self.sources)
                == (next.access, &next.protocol, &next.service, &next.sources)
    }
}

pub(super) fn explain_ports(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let inventory = &workspace.inventory;
    let reach = reach(inventory, &workspace.hosts);
    let mut nodes: BTreeMap<Listener, Vec<&str>> = BTreeMap::new();
    for host in &workspace.hosts {
        let mut listeners = declared_listeners(inventory, host, &reach);
        add_published_ports(workspace, host, &mut listeners);
        listeners.extend(kubernetes_services(inventory, host));
        add_opened_ports(inventory, host, &mut listeners);
        for listener in listeners {
            nodes.entry(listener).or_default().push(&host.name);
        }
    }
    let rows: Vec<Row<'_>> = nodes.into_iter().map(|(listener, nodes)| Row { listener, nodes }).collect();
    for row in &rows {
        ui.json(&tagged_json("port", row))?;
    }
    ui.print(&text(workspace, &rows))?;
    Ok(Exit::Clean)
}

fn declared_listeners(
    inventory: &Inventory,
    host: &Host,
    reach: &BTreeMap<&str, Vec<String>>,
) -> Vec<Listener> {
    let mut listeners = Vec::new();
    for rule in inventory.catalog.ports().filter(|rule| host.has(rule.on)) {
        for port in ports_of_row(inventory, host, rule) {
            let mut listener = Listener::unfiltered(port.number, port.protocol, &port.service);
            listener.authentication = rule.authentication;
            listeners.push(if is_loopback_only(rule) {
                listener.on_loopback()
            } else {
                listener.behind_firewall(inventory, host, &reach[rule.name])
            });
        }
    }
    listeners
}

/// Adds the ports of Compose projects that no playbook declares. A range is split where its sources change.
fn add_published_ports(workspace: &Workspace, host: &Host, listeners: &mut Vec<Listener>) {
    let declared = listeners.len();
    for published in workspace.renderer.local.listeners.iter().filter(|one| one.node == host.name) {
        for port in published.numbers.clone() {
            let next = Listener::unfiltered(port, &published.protocol, &published.service);
            if listeners[..declared]
                .iter()
                .any(|known| known.covers(&next) && known.access != Access::Loopback)
            {
                continue;
            }
            let next = if published.is_loopback {
                next.on_loopback()
            } else {
                next.behind_firewall(&workspace.inventory, host, &[])
            };
            match listeners.last_mut() {
                Some(last) if last.is_continued_by(&next) => last.last_port = port,
                _ => listeners.push(next),
            }
        }
    }
}

/// Returns the ports that kube-proxy forwards, which the firewall does not filter.
fn kubernetes_services(inventory: &Inventory, host: &Host) -> Vec<Listener> {
    if !host.has("k3s_node") {
        return Vec::new();
    }
    let node_ports = ["tcp", "udp"].map(|protocol| Listener {
        last_port: *NODE_PORTS.end(),
        ..Listener::unfiltered(*NODE_PORTS.start(), protocol, "NodePort services, if any")
    });
    let has_ingress =
        inventory.ingress.enabled.on() || inventory.k3s.disable.iter().all(|name| &**name != "traefik");
    let ingress = [80, 443].into_iter().filter(|_| has_ingress).map(|port| Listener {
        authentication: Some("the application's own"),
        ..Listener::unfiltered(port, "tcp", "the Kubernetes ingress")
    });
    ingress.chain(node_ports).collect()
}

/// Adds the ports that `[[firewall.allow]]` opens for services that hacluster does not manage.
fn add_opened_ports(inventory: &Inventory, host: &Host, listeners: &mut Vec<Listener>) {
    for rule in inventory.firewall.allow.iter().filter(|_| host.has("firewall")) {
        let opened = Listener::unfiltered(rule.port, rule.protocol.as_str(), "[[firewall.allow]]");
        let is_on_host = rule.hosts.is_empty() || rule.hosts.iter().any(|name| **name == *host.name);
        if is_on_host && !listeners.iter().any(|known| known.covers(&opened)) {
            listeners.push(opened.behind_firewall(inventory, host, &[]));
        }
    }
}

fn text(cluster: &Cluster, rows: &[Row<'_>]) -> String {
    let hosts: Vec<&Host> = cluster.hosts.iter().filter(|host| host.has("base")).collect();
    let cells = |Row { listener, nodes }: &Row<'_>| {
        let port = match (&*listener.protocol, listener.port, listener.last_port) {
            ("vrrp", ..) => "VRRP".to_owned(),
            (protocol, first, last) if first == last => format!("{first}/{protocol}"),
            (protocol, first, last) => format!("{first}-{last}/{protocol}"),
        };
        let nodes = if nodes.len() == hosts.len() { "all".to_owned() } else { nodes.join(", ") };
        let sources = match listener.access {
            Access::Unfiltered => "ANYONE (unfiltered)".to_owned(),
            Access::Anyone => "ANYONE".to_owned(),
            Access::Restricted => format_sources(&hosts, &listener.sources),
            Access::Closed => "its own node".to_owned(),
            Access::Loopback => "loopback".to_owned(),
        };
        vec![
            port,
            listener.service.clone(),
            nodes,
            sources,
            listener.authentication.unwrap_or("unknown").to_owned(),
        ]
    };
    let headings = ["PORT", "SERVICE", "NODES", "OPEN TO", "AUTHENTICATION"];
    let mut text = format_table(&headings, &rows.iter().map(cells).collect::<Vec<_>>());
    if !cluster.inventory.firewall.enabled.on() {
        text += "\nThe firewall is off, so any machine with a route to a node can connect.\n";
    } else if !cluster.inventory.firewall.drop_other_ports {
        text += "\nThe firewall filters only the ports of hacluster's own services.\n";
    } else if let Some(overlay) = Overlay::declared(&cluster.inventory) {
        let management = ManagementOverlay::of(&cluster.inventory);
        let subnet = management.map_or(cluster.inventory.network.subnet, |management| management.subnet);
        text += &format!("\nSources in {subnet} are admitted only on the interface {}.\n", overlay.interface);
    }
    text
}

/// Lists the sources, with names instead of the addresses of nodes.
fn format_sources(hosts: &[&Host], sources: &[Cidr]) -> String {
    let address = |host: &Host| Cidr::new(host.address, 32);
    let nodes = hosts.iter().filter(|host| sources.contains(&address(host)));
    let mut names: Vec<String> = nodes.map(|host| host.name.clone()).collect();
    if names.len() == hosts.len() {
        names = vec!["all nodes".to_owned()];
    }
    let networks = sources.iter().filter(|source| hosts.iter().all(|host| address(host) != **source));
    names.extend(networks.map(Cidr::to_string));
    names.join(", ")
}
