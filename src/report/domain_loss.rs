//! Reports the impact of losing each failure domain.

use serde::Serialize;
use serde_json::{Value, json};

use super::table::format_table;
use crate::inventory::FailureDomain;

/// The impact of losing all nodes of one failure domain.
#[derive(Debug, Clone, Serialize)]
pub struct DomainLoss {
    pub domain: FailureDomain,
    /// The outcome for each affected component.
    pub impacts: Vec<ComponentImpact>,
}

#[derive(Debug, Clone, Serialize)]
pub struct ComponentImpact {
    pub component: String,
    pub outcome: String,
}

impl DomainLoss {
    pub(super) fn json(&self) -> Value {
        let FailureDomain { kind, name, hosts } = &self.domain;
        json!({ "type": "domain_loss", "kind": kind, "name": name, "hosts": hosts, "impacts": self.impacts })
    }
}

/// Returns the cells of the table: domain, nodes, component and impact. Only the first row of a domain
/// names the domain and its nodes.
pub(super) fn domain_rows(losses: &[DomainLoss]) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    for loss in losses {
        let mut heading = [loss.domain.to_string(), loss.domain.hosts.join(", ")];
        let mut push = |component: &str, outcome: &str| {
            let [domain, hosts] = std::mem::take(&mut heading);
            rows.push(vec![domain, hosts, component.to_owned(), outcome.to_owned()]);
        };
        if loss.impacts.is_empty() {
            push("-", "nothing changes");
        }
        for impact in &loss.impacts {
            push(&impact.component, &impact.outcome);
        }
    }
    rows
}

/// Renders the table after a blank line, or returns an empty string if there are no domains.
pub(super) fn domain_table(losses: &[DomainLoss]) -> String {
    if losses.is_empty() {
        return String::new();
    }
    format!("\n{}", format_table(&["DOMAIN LOST", "NODES", "COMPONENT", "IMPACT"], &domain_rows(losses)))
}
