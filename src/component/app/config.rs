//! The applications that run as Docker containers, with their nodes and ports.

use serde_json::{Value as Json, json};

use crate::inventory::host::Host;
use crate::inventory::tables::{DeclaredTable, Tables};

/// The first default `node_port`. The defaults end below the `NodePort` and ephemeral port ranges.
const FIRST_DEFAULT_PORT: u16 = 20_000;
const DEFAULT_PORT_COUNT: u16 = 10_000;

/// An enabled `[[app]]` table of an inventory without Kubernetes.
#[derive(Debug, Clone)]
pub(crate) struct DockerApp<'t> {
    pub(crate) table: DeclaredTable<'t>,
}

impl<'t> DockerApp<'t> {
    pub(crate) fn all(tables: &'t Tables) -> Vec<Self> {
        let uses_docker = !tables.k3s.enabled.on() && tables.has_built_in("docker");
        let apps = tables.enabled_tables("app").into_iter().filter(|_| uses_docker);
        apps.map(|table| Self { table }).collect()
    }

    pub(crate) fn name(&self) -> &'t str {
        self.table.text("name")
    }

    pub(crate) fn is_worker(&self) -> bool {
        self.table.values["worker"] == true
    }

    pub(crate) fn runs_on(&self, host: &Host) -> bool {
        let selectors = self.table.texts("hosts");
        host.has("docker") && (selectors.is_empty() || selectors.iter().any(|one| host.is_selected_by(one)))
    }

    /// Returns the port on the node's address. The default depends only on the name, so that adding or
    /// reordering applications changes no port.
    pub(crate) fn node_port(&self) -> u16 {
        let mix = |hash: u32, byte: u8| (hash * 31 + u32::from(byte)) % u32::from(DEFAULT_PORT_COUNT);
        let offset = u16::try_from(self.name().bytes().fold(0, mix)).unwrap_or_default();
        self.table.port("node_port").unwrap_or(FIRST_DEFAULT_PORT + offset)
    }

    /// Returns the table for templates, with the effective `node_port` and the list `nodes`.
    pub(crate) fn variables(&self, hosts: &[Host]) -> Json {
        let nodes = hosts.iter().filter(|host| self.runs_on(host));
        let mut variables = self.table.values.clone();
        variables["node_port"] = json!(self.node_port());
        variables["nodes"] =
            nodes.map(|host| json!({ "name": host.name, "address": host.address })).collect();
        variables
    }
}
