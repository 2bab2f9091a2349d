//! A PostgreSQL instance with backups, and the scripts that start the recovery agent for it.

use serde::Serialize;
use serde_json::json;

use crate::base::node_package;
use crate::inventory::{Host, Inventory};

const TIMESCALEDB: &str = "timescaledb";

/// A PostgreSQL instance with backups. The serialized fields match the `Instance` class of the
/// Python recovery agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Instance {
    pub stanza: String,
    pub version: u64,
    pub data: String,
    pub port: u16,
    /// The systemd unit, which is also the role of the hosts that run the instance.
    pub unit: &'static str,
    config_file: Option<&'static str>,
    /// The earlier time as of which the repository is read, in pgBackRest's notation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repository_time: Option<String>,
}

impl Instance {
    /// Returns the Patroni cluster, and TimescaleDB if the inventory has it.
    pub(crate) fn all(inventory: &Inventory) -> Vec<Self> {
        let (name, context) = (&*inventory.cluster.name, inventory.context());
        let number = |table: &str, key: &str| context[table][key].as_u64().unwrap_or_default();
        let cluster = Self {
            stanza: name.to_owned(),
            version: number("postgres", "version"),
            data: context["postgres"]["data"].as_str().unwrap_or_default().to_owned(),
            port: inventory.postgres.port,
            unit: "patroni",
            config_file: None,
            repository_time: None,
        };
        let version = number(TIMESCALEDB, "version");
        let timescaledb = (context[TIMESCALEDB]["enabled"] == true).then(|| Self {
            stanza: format!("{name}-{TIMESCALEDB}"),
            version,
            data: format!("/var/lib/postgresql/{version}/{TIMESCALEDB}"),
            port: number(TIMESCALEDB, "port").try_into().unwrap_or_default(),
            unit: TIMESCALEDB,
            config_file: Some("/etc/timescaledb/postgresql.conf"),
            repository_time: None,
        });
        std::iter::once(cluster).chain(timescaledb).collect()
    }

    /// Returns the value of `--component`, which is `None` for the Patroni cluster.
    pub(crate) fn component(&self) -> Option<&'static str> {
        (self.unit == TIMESCALEDB).then_some(TIMESCALEDB)
    }

    /// Returns ` --component COMPONENT` for a command line, or nothing for the Patroni cluster.
    pub(crate) fn flag(&self) -> String {
        self.component().map_or_default(|component| format!(" --component {component}"))
    }

    pub(crate) fn title(&self) -> &'static str {
        if self.component().is_some() { "TimescaleDB" } else { "PostgreSQL" }
    }

    pub(crate) fn runs_on(&self, host: &Host) -> bool {
        host.has(self.unit)
    }

    /// Returns a script that starts the recovery agent, which serves requests from its standard
    /// input.
    pub(crate) fn session_script(&self, program: &str) -> String {
        format!("exec {}", node_package::command(program, [&*json!(self).to_string()]))
    }

    /// Returns the query that reports whether the current timeline is restorable. Only a primary prints a report.
    pub(crate) fn health_query(&self) -> String {
        node_package::query("pgbackrest.health", [&*json!(self).to_string()])
    }
}
