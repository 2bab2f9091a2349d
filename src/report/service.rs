//! Renders the `status` lines of components that have no quorum of their own, one line per
//! component.

use std::collections::BTreeSet;

use serde::Serialize;

use super::text::group_in_order;
use crate::facts::Health;

/// The maximum line width, which is that of a standard terminal.
const MAX_LINE_WIDTH: usize = 80;

/// The label shown instead of a node name for components that run in pods.
pub const KUBERNETES: &str = "Kubernetes";

/// The status on one host of a service that needs no quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ServiceStatus {
    pub component: String,
    pub host: String,
    /// The name of the systemd unit.
    pub unit: String,
    #[serde(rename = "healthy")]
    pub health: Health,
    /// The phrase that follows the service's name in a sentence, such as `is failed`.
    pub state: String,
    #[serde(skip)]
    pub has_timed_out: bool,
}

impl ServiceStatus {
    /// Returns the node that runs the service, or the name of its manifest if it runs in pods.
    fn instance(&self) -> &str {
        if self.host == KUBERNETES { &self.unit } else { &self.host }
    }

    /// Returns one line per component, with a title of `width` columns. The line counts nodes, of which each
    /// may run several units, and names those on which a unit is not healthy.
    pub(super) fn summary_lines(all: &[Self], width: usize) -> Vec<String> {
        let mut lines = Vec::new();
        for (_, same) in group_in_order(all, |&service| &service.component) {
            let total = same.iter().map(|service| service.instance()).collect::<BTreeSet<_>>().len();
            let mut seen = BTreeSet::new();
            let unhealthy: Vec<String> = same
                .iter()
                .filter(|service| service.health != Health::Healthy && seen.insert(service.instance()))
                .map(|service| format!("{} {}", service.host, service.state))
                .collect();
            let more =
                if unhealthy.is_empty() { String::new() } else { format!(": {}", unhealthy.join(", ")) };
            let healthy = total - unhealthy.len();
            let line = format!("{:<width$} {healthy} of {total} healthy", same[0].component);
            // Omit the details if they do not fit on the line, because `status` repeats them in its list of
            // problems.
            let fits = line.chars().count() + more.chars().count() <= MAX_LINE_WIDTH;
            lines.push(if fits { line + &more } else { line });
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_component_has_one_line_even_if_its_units_are_not_adjacent() {
        let services = [("a", "n1"), ("b", "n1"), ("a", "n2")].map(|(component, host)| ServiceStatus {
            component: component.to_owned(),
            host: host.to_owned(),
            unit: String::new(),
            health: Health::Healthy,
            state: String::new(),
            has_timed_out: false,
        });
        assert_eq!(ServiceStatus::summary_lines(&services, 1), ["a 2 of 2 healthy", "b 1 of 1 healthy"]);
    }
}
