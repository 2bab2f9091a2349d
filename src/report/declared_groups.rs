//! The section of `status` for the groups that playbooks declare.

use serde_json::json;

use super::section::{LineSeverity, StatusContext, StatusSection};
use crate::playbook::group::GroupId;

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let (mut section, mut values, view) = (StatusSection::default(), Vec::new(), cluster.view);
    for group in GroupId::declared(view) {
        let (name, members) = (group.name(), group.describe_members(view));
        let votes = group.tally(view).unwrap_or_default();
        let severity = if votes.best_case_margin() < 0 || (votes.unknown == 0 && !group.is_healthy(view)) {
            section.findings.problems.push(format!("{name} has no quorum"));
            LineSeverity::Critical
        } else if votes.healthy + votes.unknown < votes.total {
            section.findings.problems.push(format!("{name} has unhealthy members"));
            LineSeverity::Warning
        } else if votes.unknown > 0 {
            LineSeverity::Warning
        } else {
            LineSeverity::Normal
        };
        section.lines.push(("group", format!("{name}: {members}"), severity));
        values.push(json!({
            "name": name, "leader": group.leader(view),
            "voters": votes.total, "healthy": votes.healthy, "unknown": votes.unknown,
        }));
    }
    section.values.extend((!values.is_empty()).then(|| ("groups", json!(values))));
    section
}
