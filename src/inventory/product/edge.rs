//! The routes of the edge, from the `[[app]]` and `[[route]]` tables.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::{Map, Value as Json};

use crate::inventory::host::Host;
use crate::inventory::product::app::DockerApp;
use crate::inventory::tables::{DeclaredTable, Tables};

/// The keys of both tables that change how the proxy handles a request.
pub(crate) const HTTP_OPTIONS: [&str; 4] = ["rate_limit", "cors_origins", "security_headers", "sticky"];

/// Host names and a path prefix, and the servers that get their requests.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Route<'t> {
    /// The name of the table with the prefix `app-` or `route-`.
    pub(crate) name: String,
    pub(crate) names: BTreeSet<String>,
    pub(crate) path: &'t str,
    pub(crate) health: Option<&'t str>,
    /// The address and port of each server.
    pub(crate) upstreams: BTreeSet<String>,
    options: Map<String, Json>,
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
        routes
    }

    fn new(kind: &str, table: DeclaredTable<'t>, upstreams: BTreeSet<String>) -> Self {
        Self {
            name: format!("{kind}-{}", table.text("name")),
            names: table.texts("names").iter().map(|name| name.to_ascii_lowercase()).collect(),
            path: table.text("path"),
            health: table.values["health"].as_str(),
            upstreams,
            options: HTTP_OPTIONS.iter().map(|key| ((*key).to_owned(), table.values[key].clone())).collect(),
            table,
        }
    }
}
