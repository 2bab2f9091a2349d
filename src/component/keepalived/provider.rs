//! The section of `status` that shows whether the cloud provider routes each VIP to its holder.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::facts::{Facts, Needs};
use crate::inventory::product::vip_provider::provider_vips;
use crate::inventory::{Host, Inventory};
use crate::report::section::{StatusContext, StatusSection};

const REPORT_QUERY: &str = "hacluster_node.vip.agent report";

/// The state of one VIP on one node.
#[derive(Debug, Deserialize, Serialize)]
struct Assignment {
    is_held: bool,
    is_routed: bool,
    error: Option<String>,
}

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if !provider_vips(inventory, host).is_empty() {
        needs.queries.insert(REPORT_QUERY.to_owned());
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let read = |(host, facts): (&String, &Facts)| {
        Some((host.clone(), serde_json::from_str(facts.query_outputs.get(REPORT_QUERY)?.present()?).ok()?))
    };
    let reports: BTreeMap<String, BTreeMap<String, Assignment>> =
        cluster.facts.iter().filter_map(read).collect();
    let mut section = StatusSection::default();
    let mut failing_hosts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (host, report) in &reports {
        for (vip, Assignment { is_held, is_routed, error }) in report {
            if *is_held && !is_routed {
                let cause = error.as_deref().unwrap_or("the move is in progress");
                let problem = format!("the provider has not moved the {vip} VIP to {host}: {cause}");
                section.findings.problems.push(problem);
            } else if let Some(error) = error {
                failing_hosts.entry(error).or_default().push(host);
            }
        }
    }
    for (cause, mut hosts) in failing_hosts {
        hosts.dedup();
        section.findings.problems.push(format!("a VIP could not move to {}: {cause}", hosts.join(", ")));
    }
    if !reports.is_empty() {
        section.values.insert("vip_provider", json!(reports));
    }
    section
}
