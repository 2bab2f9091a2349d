//! The alerts and silences that the monitoring nodes report.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::base::node_package;
use crate::facts::Facts;

/// The role of the nodes that run Prometheus and Alertmanager.
pub(crate) const ROLE: &str = "monitoring";
pub(crate) const PROGRAM: &str = "monitoring.alerts";

pub(crate) fn list_query() -> String {
    node_package::query(PROGRAM, ["list"])
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct FiringAlert {
    pub(crate) name: String,
    pub(crate) severity: String,
    pub(crate) node: Option<String>,
    pub(crate) since: String,
    pub(crate) summary: String,
    pub(crate) command: String,
    pub(crate) is_silenced: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Silence {
    pub(crate) id: String,
    pub(crate) matchers: String,
    pub(crate) until: String,
    pub(crate) created_by: String,
    pub(crate) comment: String,
}

#[derive(Debug, Deserialize)]
pub(crate) struct AlertList {
    pub(crate) alerts: Vec<FiringAlert>,
    pub(crate) silences: Vec<Silence>,
}

impl AlertList {
    /// Returns the list of the first node whose Alertmanager responded. Each Alertmanager receives the alerts
    /// of every Prometheus, except that it receives `NodeDown` for its own node only from that node.
    pub(crate) fn from_facts(facts: &BTreeMap<String, Facts>) -> Option<Self> {
        let query = list_query();
        facts
            .values()
            .find_map(|facts| serde_json::from_str(facts.query_outputs.get(&query)?.present()?).ok())
    }
}
