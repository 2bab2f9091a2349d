//! The routes of the edge, from the `[[app]]` and `[[route]]` tables.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use serde::Serialize;
use serde_json::{Map, Value as Json};

use crate::base::url::UrlParts;
use crate::inventory::host::Host;
use crate::inventory::product::app::DockerApp;
use crate::inventory::tables::{DeclaredTable, Tables};

/// The keys of both tables that change how the proxy handles a request.
pub(crate) const HTTP_OPTIONS: [&str; 9] = [
    "rate_limit",
    "cors_origins",
    "security_headers",
    "sticky",
    "response_timeout",
    "redirect_from",
    "basic_auth",
    "forward_auth",
    "forward_auth_headers",
];

pub(crate) fn is_wildcard(name: &str) -> bool {
    name.starts_with("*.")
}

/// Returns whether `name` is `pattern`, or one of the names that the wildcard `pattern` stands for.
pub(crate) fn covers(pattern: &str, name: &str) -> bool {
    let parent = name.split_once('.').map(|(_, parent)| parent);
    pattern.eq_ignore_ascii_case(name)
        || pattern.strip_prefix("*.").zip(parent).is_some_and(|(own, other)| own.eq_ignore_ascii_case(other))
}

/// Returns the first name that is neither a wildcard nor redirected.
pub(crate) fn first_exact_name<'n>(names: &[&'n str], redirected: &[&str]) -> Option<&'n str> {
    let is_redirected = |name: &str| redirected.iter().any(|other| other.eq_ignore_ascii_case(name));
    names.iter().copied().find(|name| !is_wildcard(name) && !is_redirected(name))
}

/// Returns the host name for redirects and health checks. If all names are wildcards, it is a name that the
/// first wildcard stands for.
pub(crate) fn primary_name(names: &[&str], redirected: &[&str]) -> String {
    let name = first_exact_name(names, redirected).or(names.first().copied());
    name.unwrap_or("localhost").replacen('*', "health", 1).to_ascii_lowercase()
}

/// Returns a regular expression for a path and everything below it, in the spellings that servers treat as equal.
fn path_pattern(target: &str) -> Option<String> {
    let segments = target.split('?').next()?.split('/').filter(|segment| !segment.is_empty());
    let literal = |c: char| if c.is_ascii_alphanumeric() || "-_".contains(c) { c } else { '.' };
    let segments: Vec<String> = segments.map(|segment| segment.chars().map(literal).collect()).collect();
    (!segments.is_empty()).then(|| format!("(?i)^(.*/[.]+)?/+{}([/;].*)?$", segments.join("/+")))
}

/// The parts of the URL in `forward_auth`.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct AuthUrl<'t> {
    pub(crate) scheme: &'t str,
    /// The host with its optional port.
    pub(crate) authority: &'t str,
    pub(crate) path: &'t str,
    /// The query with its `?`, or an empty string.
    pub(crate) query: &'t str,
}

impl<'t> AuthUrl<'t> {
    pub(crate) fn parse(url: &'t str) -> Option<Self> {
        let UrlParts { scheme, authority, target, .. } =
            UrlParts::split(url).filter(|url| url.fragment.is_none())?;
        let (path, query) = target.split_at(target.find('?').unwrap_or(target.len()));
        Some(Self { scheme, authority, path: if path.is_empty() { "/" } else { path }, query })
    }

    fn address(&self) -> Option<SocketAddrV4> {
        let with_default_port = |ip: Ipv4Addr| SocketAddrV4::new(ip, 80);
        let address = self.authority.parse().or_else(|_| self.authority.parse().map(with_default_port));
        address.ok().filter(|address| address.port() > 0)
    }
}

/// The servers that decide whether a request to a route with `forward_auth` may pass.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct AuthServer<'t> {
    url: AuthUrl<'t>,
    /// The route whose upstreams are the servers, unless the URL has an address.
    route: Option<String>,
    host: String,
    upstreams: BTreeSet<String>,
}

impl<'t> AuthServer<'t> {
    fn find(url: &'t str, routes: &[Route<'t>]) -> Option<Self> {
        let url = AuthUrl::parse(url).filter(|url| url.scheme == "http")?;
        if let Some(address) = url.address() {
            let upstreams = [address.to_string()].into();
            return Some(Self { url, route: None, host: url.authority.to_owned(), upstreams });
        }
        let named = |kind| routes.iter().find(|route| route.name == format!("{kind}-{}", url.authority));
        let Route { name, host, upstreams, .. } = named("app").or_else(|| named("route"))?.clone();
        Some(Self { url, route: Some(name), host, upstreams })
    }
}

/// Host names and a path prefix, and the servers that get their requests.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Route<'t> {
    /// The name of the table with the prefix `app-` or `route-`.
    pub(crate) name: String,
    /// All host names, including wildcards and those of `redirect_from`.
    pub(crate) names: BTreeSet<String>,
    /// The [`primary_name`].
    pub(crate) host: String,
    pub(crate) path: &'t str,
    pub(crate) health: Option<&'t str>,
    /// A regular expression for the paths of an application's `metrics`, which the edge refuses.
    private_paths: Option<String>,
    /// The address and port of each server.
    pub(crate) upstreams: BTreeSet<String>,
    /// The [`HTTP_OPTIONS`] and `names` as the table has them.
    options: Map<String, Json>,
    pub(crate) auth_server: Option<AuthServer<'t>>,
    #[serde(skip)]
    pub(crate) table: DeclaredTable<'t>,
}

impl<'t> Route<'t> {
    /// Returns the routes in order of precedence, which is the longest path first.
    pub(crate) fn all(tables: &'t Tables, hosts: &[Host]) -> Vec<Self> {
        let mut routes = Vec::new();
        for app in DockerApp::all(tables).into_iter().filter(|app| !app.is_worker()) {
            let nodes = hosts.iter().filter(|host| app.runs_on(host));
            let upstreams = nodes.map(|host| format!("{}:{}", host.address, app.node_port())).collect();
            routes.push(Self::new("app", app.table, upstreams));
        }
        for table in tables.enabled_tables("route").into_iter().filter(|_| tables.has_built_in("route")) {
            let (selectors, port) = (table.texts("hosts"), table.port("port").unwrap_or_default());
            let nodes = hosts.iter().filter(|host| selectors.iter().any(|one| host.is_selected_by(one)));
            let on_nodes = nodes.map(|host| format!("{}:{port}", host.address));
            let upstreams = on_nodes.chain(table.texts("upstreams").into_iter().map(str::to_owned)).collect();
            routes.push(Self::new("route", table, upstreams));
        }
        routes.sort_by_key(|route| (Reverse(route.path.len()), route.name.clone()));
        let auth_server = |route: &Self| AuthServer::find(route.table.text("forward_auth"), &routes);
        let auth_servers: Vec<_> = routes.iter().map(auth_server).collect();
        routes
            .into_iter()
            .zip(auth_servers)
            .map(|(route, auth_server)| Self { auth_server, ..route })
            .collect()
    }

    fn new(kind: &str, table: DeclaredTable<'t>, upstreams: BTreeSet<String>) -> Self {
        let (names, redirected) = (table.texts("names"), table.texts("redirect_from"));
        let keys = HTTP_OPTIONS.into_iter().chain(["names"]);
        Self {
            name: format!("{kind}-{}", table.text("name")),
            names: names.iter().chain(&redirected).map(|name| name.to_ascii_lowercase()).collect(),
            host: primary_name(&names, &redirected),
            path: table.text("path"),
            health: table.values["health"].as_str(),
            private_paths: table.values["metrics"].as_str().and_then(path_pattern),
            upstreams,
            options: keys.map(|key| (key.to_owned(), table.values[key].clone())).collect(),
            auth_server: None,
            table,
        }
    }
}
