//! The servers that an inventory names by address or URL, each with its clients. Unlike the servers of
//! `product::connections`, they can be programs that hacluster does not manage.

use std::net::Ipv4Addr;

use crate::base::url::UrlParts;
use crate::inventory::host::Host;
use crate::inventory::product::app::DockerApp;
use crate::inventory::product::connections::coolify_nodes;
use crate::inventory::tables::{DeclaredTable, Tables};

const HTTP_PORT: u16 = 80;
const HTTPS_PORT: u16 = 443;
const NFS_PORT: u16 = 2049;

/// The settings that hold a URL or `HOST:PORT`, or a list of them. Each entry is the table, the key, the role
/// of the client's nodes, the client's display name and the default port.
const SETTINGS: [(&str, &str, &str, &str, u16); 6] = [
    ("route", "upstreams", "edge", "the edge", HTTP_PORT),
    ("edge", "acme_server", "edge", "Certbot", HTTPS_PORT),
    ("monitoring", "probes", "monitoring", "the probe", HTTPS_PORT),
    ("receiver", "smtp", "monitoring", "Alertmanager", 587),
    ("pihole", "url", "pihole", "the Pi-hole update", HTTPS_PORT),
    ("backup_copy", "endpoint", "patroni", "the backup copy", HTTPS_PORT),
];

/// The origin of the connections to a [`Destination`].
#[derive(Debug, Clone)]
pub(crate) enum Origin<'h> {
    Nodes(Vec<&'h Host>),
    Internet,
    /// The clients are outside the cluster, in a network that the inventory does not name.
    Unknown,
}

/// A TCP port of one or more servers.
#[derive(Debug, Clone)]
pub(crate) struct Destination<'h> {
    /// The key that names the servers.
    pub(crate) path: String,
    /// The display name of the client.
    pub(crate) client: String,
    pub(crate) origin: Origin<'h>,
    /// The host name or address of each server.
    pub(crate) servers: Vec<String>,
    pub(crate) port: u16,
}

impl<'h> Destination<'h> {
    /// Returns the servers that are nodes of the cluster. A VIP stands for all nodes that can hold it.
    pub(crate) fn nodes(&self, tables: &Tables, hosts: &'h [Host]) -> Vec<&'h Host> {
        let addresses: Vec<Ipv4Addr> = self.servers.iter().filter_map(|server| server.parse().ok()).collect();
        let vips =
            [(tables.vip.database, "patroni"), (tables.vip.edge, "edge"), (tables.vip.kubernetes, "k3s")];
        let is_server = |host: &&Host| {
            self.servers.contains(&host.name)
                || addresses.contains(&host.address)
                || vips
                    .iter()
                    .any(|(vip, role)| vip.is_some_and(|vip| addresses.contains(&vip)) && host.has(role))
        };
        hosts.iter().filter(is_server).collect()
    }

    /// Reads a URL or `HOST[:PORT]`. Returns `None` if the port is not a number.
    fn parse(path: String, client: &str, origin: Origin<'h>, text: &str, default_port: u16) -> Option<Self> {
        let UrlParts { scheme, host: server, port, .. } = UrlParts::split_any(text);
        let port = match (port, scheme) {
            (Some(port), _) => port.parse().ok()?,
            (None, "http") => HTTP_PORT,
            (None, "https") => HTTPS_PORT,
            (None, _) => default_port,
        };
        Some(Self {
            path,
            client: client.to_owned(),
            origin,
            servers: vec![server.to_ascii_lowercase()],
            port,
        })
    }
}

/// Returns all destinations of the inventory.
pub(crate) fn all<'h>(tables: &'h Tables, hosts: &'h [Host]) -> Vec<Destination<'h>> {
    let mut all = Vec::new();
    for (name, key, role, client, port) in SETTINGS {
        for (path, text) in built_in_tables(tables, name).iter().flat_map(|table| entries(table, key)) {
            all.extend(Destination::parse(path, client, with_role(hosts, role), text, port));
        }
    }
    if tables.s3.enabled.on() {
        let uses_bucket = |host: &&Host| host.has("patroni") || host.has("data_backup");
        let origin = Origin::Nodes(hosts.iter().filter(uses_bucket).collect());
        all.extend(Destination::parse(
            "s3.endpoint".into(),
            "the backup",
            origin,
            &tables.s3.endpoint,
            HTTPS_PORT,
        ));
    }
    if let Some(proxy) = &tables.network.proxy {
        all.extend(Destination::parse(
            "network.proxy".into(),
            "APT",
            with_role(hosts, "base"),
            proxy,
            HTTP_PORT,
        ));
    }
    all.extend(built_in_tables(tables, "route").iter().filter_map(|route| of_route(hosts, route)));
    all.extend(built_in_tables(tables, "app").iter().flat_map(|app| of_app(tables, hosts, app)));
    all.extend(built_in_tables(tables, "geodns").iter().filter_map(|pool| of_health_check(hosts, pool)));
    all.extend(of_http_challenge(tables, hosts));
    all.extend(of_coolify_proxy(tables, hosts));
    all
}

/// Returns true if the edge requests its certificate from Let's Encrypt.
pub(crate) fn has_public_edge_ca(tables: &Tables) -> bool {
    built_in_tables(tables, "edge").iter().any(|edge| {
        matches!(edge.text("certificate"), "http01" | "dns01")
            && edge.text("acme_server").contains(".api.letsencrypt.org/")
    })
}

pub(crate) fn built_in_tables<'t>(tables: &'t Tables, name: &str) -> Vec<DeclaredTable<'t>> {
    if tables.has_built_in(name) { tables.enabled_tables(name) } else { Vec::new() }
}

/// Returns the path and value of a string setting, or of each item of a list setting.
pub(crate) fn entries<'t>(table: &DeclaredTable<'t>, key: &str) -> Vec<(String, &'t str)> {
    let path = table.path_of(key);
    match table.values[key].as_str() {
        Some(text) => vec![(path, text)],
        None => (0..).zip(table.texts(key)).map(|(index, text)| (format!("{path}[{index}]"), text)).collect(),
    }
}

fn with_role<'h>(hosts: &'h [Host], role: &str) -> Origin<'h> {
    Origin::Nodes(hosts.iter().filter(|host| host.has(role)).collect())
}

fn of_route<'h>(hosts: &'h [Host], route: &DeclaredTable<'_>) -> Option<Destination<'h>> {
    let selectors = route.texts("hosts");
    let servers = hosts.iter().filter(|host| selectors.iter().any(|one| host.is_selected_by(one)));
    Some(Destination {
        path: route.path_of("port"),
        client: "the edge".to_owned(),
        origin: with_role(hosts, "edge"),
        servers: servers.map(|host| host.name.clone()).collect(),
        port: route.port("port")?,
    })
}

/// Returns the NFS servers and the OpenTelemetry collector of an application.
fn of_app<'h>(tables: &Tables, hosts: &'h [Host], app: &DeclaredTable<'_>) -> Vec<Destination<'h>> {
    let on_docker = DockerApp { table: app.clone(), is_on_nomad: tables.has_built_in("nomad") };
    let runs_app =
        |host: &&Host| if tables.k3s.enabled.on() { host.has("k3s_node") } else { on_docker.runs_on(host) };
    let client = format!("the application {}", app.text("name"));
    let volumes = app.values["volumes"].as_object().into_iter().flatten();
    let exports =
        volumes.filter_map(|(_, source)| Some(("volumes", source.as_str()?.split_once(":/")?.0, NFS_PORT)));
    let collector = app.values["otlp_endpoint"].as_str().map(|url| ("otlp_endpoint", url, HTTPS_PORT));
    let destination = |(key, text, port): (&str, &str, u16)| {
        let origin = Origin::Nodes(hosts.iter().filter(runs_app).collect());
        Destination::parse(app.path_of(key), &client, origin, text, port)
    };
    exports.chain(collector).filter_map(destination).collect()
}

fn of_health_check<'h>(hosts: &'h [Host], pool: &DeclaredTable<'_>) -> Option<Destination<'h>> {
    let port = match pool.text("check") {
        "http" => pool.port("port").unwrap_or(HTTP_PORT),
        "https" => pool.port("port").unwrap_or(HTTPS_PORT),
        "tcp" => pool.port("port")?,
        _ => return None,
    };
    Some(Destination {
        path: pool.path_of("addresses"),
        client: format!("the health check of {}", pool.text("name")),
        origin: if pool.text("provider") == "gdnsd" { with_role(hosts, "gdnsd") } else { Origin::Internet },
        servers: pool.texts("addresses").into_iter().map(str::to_owned).collect(),
        port,
    })
}

fn of_http_challenge<'h>(tables: &Tables, hosts: &'h [Host]) -> Option<Destination<'h>> {
    let edge = built_in_tables(tables, "edge").pop()?;
    // Behind a CDN, the challenge arrives from the CDN's networks.
    let is_direct = edge.text("certificate") == "http01" && edge.texts("trusted_proxies").is_empty();
    (is_direct && has_public_edge_ca(tables)).then(|| Destination {
        path: edge.path_of("certificate"),
        client: "Let's Encrypt".to_owned(),
        origin: Origin::Internet,
        servers: hosts.iter().filter(|host| host.has("edge")).map(|host| host.name.clone()).collect(),
        port: HTTP_PORT,
    })
}

/// Returns the ports of the proxy that Coolify starts once it can log in. With an edge, routes replace it.
fn of_coolify_proxy<'h>(tables: &Tables, hosts: &'h [Host]) -> Vec<Destination<'h>> {
    let can_log_in = tables.setting("coolify.public_key").is_some_and(serde_json::Value::is_string);
    if !can_log_in || tables.has_built_in("edge") {
        return Vec::new();
    }
    let destination = |port| Destination {
        path: "coolify.public_key".to_owned(),
        client: "the users of Coolify's applications".to_owned(),
        origin: Origin::Unknown,
        servers: coolify_nodes(tables, hosts).iter().map(|host| host.name.clone()).collect(),
        port,
    };
    [HTTP_PORT, HTTPS_PORT].map(destination).into()
}
