//! Renders the `status` lines of components that have no quorum of their own, one line per
//! component.

use serde::Serialize;

use crate::facts::Health;

/// The maximum line width, which is that of a standard terminal.
const MAX_LINE_WIDTH: usize = 80;

/// The status on one host of a service that needs no quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ServiceStatus {
    pub component: String,
    pub host: String,
    /// The name of the systemd unit.
    pub unit: String,
    pub health: Health,
    /// The phrase that follows the service's name in a sentence, such as `is failed`.
    pub state: String,
}

impl ServiceStatus {
    /// Returns one line per component, which names the hosts on which its service is not healthy.
    pub(super) fn summary_lines(all: &[Self]) -> Vec<String> {
        let longest = all.iter().map(|service| service.component.len()).max().unwrap_or(0);
        // Use at least 15 columns, to align with the titles of the other summary lines in `status`.
        let width = longest.max(15);
        let mut lines = Vec::new();
        for same in all.chunk_by(|one, next| one.component == next.component) {
            let unhealthy: Vec<String> = same
                .iter()
                .filter(|service| service.health != Health::Well)
                .map(|service| format!("{} {}", service.host, service.state))
                .collect();
            let more =
                if unhealthy.is_empty() { String::new() } else { format!(": {}", unhealthy.join(", ")) };
            let healthy = same.len() - unhealthy.len();
            let line = format!("{:<width$} {healthy} of {} healthy", same[0].component, same.len());
            // The details can be dropped if they do not fit, because the problem list below repeats
            // them.
            let fits = line.chars().count() + more.chars().count() <= MAX_LINE_WIDTH;
            lines.push(if fits { line + &more } else { line });
        }
        lines
    }
}
