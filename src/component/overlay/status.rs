//! The section of `status` that shows whether the nodes reach each other through the overlay.

use serde_json::json;

use crate::facts::Needs;
use crate::inventory::product::overlay::Overlay;
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

const QUERY: &str = "/usr/local/sbin/hacluster-overlay unreachable";

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if Overlay::of(inventory).is_some_and(|overlay| host.has(overlay.name)) {
        needs.queries.insert(QUERY.to_owned());
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    let Some(overlay) = Overlay::of(cluster.inventory) else { return section };
    for Host { name, .. } in cluster.hosts_with_role(overlay.name) {
        let Some(facts) = cluster.facts.get(name) else { continue };
        let Some(output) = facts.query_outputs.get(QUERY).and_then(|output| output.present()) else {
            section.findings.unknown.push(format!("the overlay of {name} could not be checked"));
            continue;
        };
        // A node that is unreachable over SSH too has its own finding.
        let lost: Vec<&str> = output.lines().filter(|peer| cluster.facts.contains_key(*peer)).collect();
        if !lost.is_empty() {
            section
                .findings
                .problems
                .push(format!("{name} cannot reach {} through the overlay", lost.join(", ")));
        }
        section.host_values.insert(name.clone(), vec![("overlay_unreachable", json!(lost))]);
    }
    let (state, severity) = match (&*section.findings.problems, &*section.findings.unknown) {
        ([], []) => ("all reachable nodes are connected", LineSeverity::Normal),
        ([], _) => ("unknown", LineSeverity::Warning),
        _ => ("some nodes are disconnected", LineSeverity::Critical),
    };
    section.lines.push(("overlay", format!("{}: {state}", overlay.name), severity));
    section
}
