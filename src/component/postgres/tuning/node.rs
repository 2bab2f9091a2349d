//! The parameters of the PostgreSQL servers on one node, and the template function that returns them.

use minijinja::value::{Serde, Value};
use minijinja::{Error, ErrorKind};
use serde::de::DeserializeOwned;
use serde_json::json;

use super::budget::{Budget, PODS};
use super::formulas::Formulas;
use crate::facts::Hardware;
use crate::inventory::product::postgres::percentage::{is_percentage, percentage_of};
use crate::inventory::product::postgres::server::{Parameters, derived, values};
use crate::inventory::product::postgres::sizing::{NodeSizing, ServerSizing};

/// The services of a node, sized for its hardware.
pub(crate) struct TunedNode<'h> {
    pub(crate) sizing: NodeSizing,
    pub(crate) hardware: &'h Hardware,
    pub(crate) budget: Budget,
}

impl<'h> TunedNode<'h> {
    pub(crate) fn new(sizing: NodeSizing, hardware: &'h Hardware) -> Self {
        Self { budget: Budget::divide(&sizing, hardware.memory_mib), sizing, hardware }
    }

    /// Returns the parameters of `server` that are specific to this node.
    pub(crate) fn parameters(&self, server: &ServerSizing) -> Parameters {
        let mut parameters = self.formulas(server).map_or_default(|formulas| formulas.parameters());
        if server.table == "postgres" {
            parameters.extend(self.formulas(server).and_then(|formulas| formulas.slot_retention()));
        }
        parameters.retain(|name, _| server.parameter(name).is_none());
        let total = self.budget.total_mib;
        let resolve = |name: &str, value: &str, source: &str| match percentage_of(value, total) {
            Some(mib) => {
                derived(name, format!("{}MB", mib.max(1)), format!("{value} of {total} MiB, set in {source}"))
            }
            None => derived(name, value, format!("set in {source}")),
        };
        let table = format!("{}.parameters", server.table);
        let percentages = server.parameters.iter().filter(|(name, value)| is_percentage(name, value));
        parameters.extend(percentages.map(|(name, value)| resolve(name, value, &table)));
        let own = server.node_parameters.iter();
        parameters.extend(own.map(|(name, value)| resolve(name, value, "the node's postgres_parameters")));
        parameters
    }

    fn formulas(&self, server: &ServerSizing) -> Option<Formulas> {
        Some(Formulas {
            workload: self.sizing.workload?,
            budget_mib: self.budget.share_of(&server.table),
            own_buffers_mib: self.budget.own_shared_buffers(server),
            max_connections: server.max_connections,
            cpus: self.hardware.cpus,
            disk: self.hardware.volume_of(&server.data).cloned().unwrap_or_default(),
        })
    }

    /// Returns the sum of the `shared_buffers` that the user sets for the node's servers.
    pub(crate) fn own_shared_buffers(&self) -> u64 {
        self.sizing.servers.iter().filter_map(|server| self.budget.own_shared_buffers(server)).sum()
    }

    /// Returns the memory that the kubelet must withhold from pods, if the node runs pods.
    fn withheld_from_pods(&self) -> Option<u64> {
        let untuned = self.sizing.k3s_mib?.saturating_add(self.own_shared_buffers());
        let tuned = self.budget.total_mib.saturating_sub(self.budget.share_of(PODS));
        Some(if self.sizing.workload.is_some() { tuned } else { untuned })
    }
}

/// The template function `sized_settings(host)`.
pub(crate) fn sized_settings(host: &Value) -> Result<Value, Error> {
    let reserved_memory = host.get_attr("reserved_memory")?;
    let mut settings = json!({ "postgres": {}, "timescaledb": {}, "reserved_memory": reserved_memory });
    if let Some(sizing) = read_variable(&host.get_attr("sizing")?)? {
        let hardware = read_variable(&host.get_attr("facts")?.get_attr("hardware")?)?;
        let node = TunedNode::new(sizing, &hardware);
        for server in &node.sizing.servers {
            settings[&server.table] = values(&node.parameters(server));
        }
        if let Some(mib) = node.withheld_from_pods() {
            settings["reserved_memory"] = mib.into();
        }
    }
    Ok(Value::from(Serde(&settings)))
}

fn read_variable<T: DeserializeOwned>(variable: &Value) -> Result<T, Error> {
    serde_json::to_value(variable).and_then(serde_json::from_value).map_err(|error| {
        Error::new(ErrorKind::InvalidOperation, format!("the argument must be the variable `host`: {error}"))
    })
}
