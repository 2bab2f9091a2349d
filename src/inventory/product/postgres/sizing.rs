//! The inventory's part of the input for sizing PostgreSQL on a node. `tuning` combines it with the
//! node's hardware once the node has been probed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Tuning;
use super::objects::PostgresInstance;
use super::server::Server;
use crate::inventory::host::Host;
use crate::inventory::tables::Tables;
use crate::inventory::value::choice::Scalar;
use crate::inventory::value::size::mebibytes;

/// The memory for the kernel, systemd, sshd and Patroni.
const SYSTEM_MIB: u64 = 384;
const ETCD_MEMBER_MIB: u64 = 128;
const DEFAULT_MAX_CONNECTIONS: u64 = 100;

/// The services that share the memory of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct NodeSizing {
    /// The workload to tune for, or `None` if only the user's parameters apply.
    pub(crate) workload: Option<Workload>,
    /// The services with a fixed need, each with its reservation in MiB.
    pub(crate) reservations: Vec<(String, u64)>,
    /// `k3s.reserved_memory` in MiB, if the node runs pods.
    pub(crate) k3s_mib: Option<u64>,
    pub(crate) is_nas: bool,
    pub(crate) servers: Vec<ServerSizing>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Workload {
    Oltp,
    Analytics,
}

/// A PostgreSQL server on a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ServerSizing {
    /// The inventory table of the server: `postgres` or `timescaledb`.
    pub(crate) table: String,
    pub(crate) data: String,
    pub(crate) max_connections: u64,
    /// The server's weight when the node's free memory is divided.
    pub(crate) weight: u64,
    /// The budget that the user has set, in MiB.
    pub(crate) memory_mib: Option<u64>,
    /// The user's parameters for all nodes.
    pub(crate) parameters: BTreeMap<String, String>,
    /// The user's parameters for this node.
    pub(crate) node_parameters: BTreeMap<String, String>,
}

/// Returns the `postgres_parameters` of a node.
pub(crate) fn node_parameters<'t>(tables: &'t Tables, host: &Host) -> &'t BTreeMap<String, Scalar> {
    tables.node.get(host.index).map_or(&tables.truenas.postgres_parameters, |node| &node.postgres_parameters)
}

impl NodeSizing {
    /// Returns `None` if no PostgreSQL setting is specific to `host`. `declared` holds the reservations
    /// of the playbooks.
    pub(crate) fn of(tables: &Tables, host: &Host, declared: &[(&str, u64)]) -> Option<Self> {
        let mut servers = Server::enabled(tables);
        servers.retain(|server| host.has(server.table));
        let workload = match tables.postgres.tuning {
            Tuning::Off => None,
            Tuning::Oltp => Some(Workload::Oltp),
            Tuning::Analytics => Some(Workload::Analytics),
        };
        let is_specific = workload.is_some() || !node_parameters(tables, host).is_empty();
        if !servers.iter().any(|server| is_specific || server.percentages().next().is_some()) {
            return None;
        }
        let k3s_mib = mebibytes(&tables.k3s.reserved_memory).filter(|_| host.has("k3s_node"));
        let built_in = [
            ("system", SYSTEM_MIB),
            ("etcd", ETCD_MEMBER_MIB * host.etcd_members.len() as u64),
            ("k3s", k3s_mib.unwrap_or_default()),
        ];
        let all = built_in.iter().chain(declared.iter().filter(|(role, _)| host.has(role)));
        Some(Self {
            workload,
            reservations: all
                .filter(|(_, mib)| *mib > 0)
                .map(|(name, mib)| ((*name).to_owned(), *mib))
                .collect(),
            k3s_mib,
            is_nas: host.is_nas,
            servers: servers.into_iter().map(|server| ServerSizing::of(tables, host, server)).collect(),
        })
    }
}

impl ServerSizing {
    fn of(tables: &Tables, host: &Host, server: Server<'_>) -> Self {
        let Server { table, parameters, instance, major, .. } = server;
        if instance == PostgresInstance::Timescaledb {
            let max_connections = parameters.get("max_connections").and_then(|count| count.parse().ok());
            return Self {
                table: table.to_owned(),
                data: format!("/var/lib/postgresql/{major}/timescaledb"),
                max_connections: max_connections.unwrap_or(DEFAULT_MAX_CONNECTIONS),
                weight: 1,
                memory_mib: None,
                parameters,
                node_parameters: BTreeMap::new(),
            };
        }
        let postgres = &tables.postgres;
        let own = node_parameters(tables, host).iter();
        Self {
            table: table.to_owned(),
            data: postgres.data.as_deref().unwrap_or_default().to_owned(),
            max_connections: postgres.max_connections.into(),
            weight: 2,
            memory_mib: postgres.memory.as_deref().and_then(mebibytes),
            parameters,
            node_parameters: own.map(|(name, value)| (name.clone(), value.to_string())).collect(),
        }
    }

    /// Returns the user's value of a parameter on this node.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.node_parameters.get(name).or_else(|| self.parameters.get(name)).map(String::as_str)
    }
}
