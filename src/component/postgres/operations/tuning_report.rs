//! The report of `explain tuning`: the memory budget of a node, and each parameter with its derivation.

use std::fmt::Write as _;

use serde_json::{Value, json};

use crate::component::postgres::tuning::budget::Share;
use crate::component::postgres::tuning::node::TunedNode;
use crate::inventory::product::postgres::server::{PRELOAD, Parameters, Server, derived};
use crate::report::table::format_table;

/// A part of the report, in both output formats.
pub(crate) struct TuningSection {
    pub(crate) text: String,
    pub(crate) json: Value,
}

/// Describes the parameters that are the same on all nodes of a server.
pub(crate) fn shared_section(server: &Server<'_>) -> TuningSection {
    let mut parameters = server.defaults();
    let source = format!("set in {}.parameters", server.table);
    parameters.extend(server.parameters.iter().map(|(name, value)| derived(name, value, &source)));
    parameters.extend([derived(PRELOAD, server.preload(), "your list, then the libraries of extensions")]);
    TuningSection {
        text: format!("[{}] on all of its nodes\n{}", server.table, parameter_table(&parameters)),
        json: json!({ "type": "shared_tuning", "server": server.table, "parameters": parameters }),
    }
}

/// Describes the memory budget and the parameters of the node `host`.
pub(crate) fn node_section(host: &str, node: &TunedNode<'_>) -> TuningSection {
    let (hardware, budget) = (node.hardware, &node.budget);
    let mut text = format!(
        "{host}: {} MiB of memory (counted as {} MiB), CPUs: {}\n",
        hardware.memory_mib, budget.total_mib, hardware.cpus
    );
    let shares = if node.sizing.workload.is_some() { &budget.shares[..] } else { &[] };
    if !shares.is_empty() {
        let row =
            |share: &Share| vec![share.name.clone(), format!("{} MiB", share.mib), share.reason.clone()];
        text += &format_table(&["Service", "Budget", "Reason"], &shares.iter().map(row).collect::<Vec<_>>());
    }
    let mut json = json!({ "type": "node_tuning", "host": host, "hardware": hardware, "budget": shares });
    for server in &node.sizing.servers {
        let parameters = node.parameters(server);
        let _ = write!(text, "\n[{}] on {host}\n{}", server.table, parameter_table(&parameters));
        json["servers"][&server.table] = json!(parameters);
    }
    TuningSection { text, json }
}

fn parameter_table(parameters: &Parameters) -> String {
    let rows = parameters.iter().map(|(name, one)| vec![name.clone(), one.value.clone(), one.reason.clone()]);
    format_table(&["Parameter", "Value", "Reason"], &rows.collect::<Vec<_>>())
}
