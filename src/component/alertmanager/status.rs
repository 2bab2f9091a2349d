//! The line of `status` that names the firing alerts.

use serde_json::json;

use super::facts::{AlertList, FiringAlert, ROLE, list_query};
use crate::facts::Needs;
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has(ROLE) && inventory.is_monitored() {
        needs.queries.insert(list_query());
    }
}

/// Firing alerts are not findings, because they trail the state that `status` observes itself.
pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    if !cluster.inventory.is_monitored() {
        return section;
    }
    let alerts = AlertList::from_facts(cluster.facts).map(|list| list.alerts);
    let (text, severity) = summarize(alerts.as_deref());
    section.lines.push(("alerts", text, severity));
    section.values.insert("alerts", json!(alerts));
    section
}

fn summarize(alerts: Option<&[FiringAlert]>) -> (String, LineSeverity) {
    let Some(alerts) = alerts else {
        return ("unknown: no Alertmanager responds".to_owned(), LineSeverity::Warning);
    };
    if alerts.is_empty() {
        return ("none firing".to_owned(), LineSeverity::Normal);
    }
    let describe = |alert: &FiringAlert| {
        let node = alert.node.as_ref().map_or_default(|node| format!(" on {node}"));
        format!("{}{node}{}", alert.name, if alert.is_silenced { " (silenced)" } else { "" })
    };
    let is_critical = alerts.iter().any(|alert| alert.severity == "critical" && !alert.is_silenced);
    let text = alerts.iter().map(describe).collect::<Vec<_>>().join(", ");
    (text, if is_critical { LineSeverity::Critical } else { LineSeverity::Warning })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silenced_alert_is_listed_but_not_critical() {
        let alert = |is_silenced| FiringAlert {
            name: "NodeDown".into(),
            severity: "critical".into(),
            node: Some("node1".into()),
            since: String::new(),
            summary: String::new(),
            command: String::new(),
            is_silenced,
        };
        assert_eq!(summarize(Some(&[alert(false)])), ("NodeDown on node1".into(), LineSeverity::Critical));
        assert_eq!(
            summarize(Some(&[alert(true)])),
            ("NodeDown on node1 (silenced)".into(), LineSeverity::Warning)
        );
        assert_eq!(summarize(Some(&[])).1, LineSeverity::Normal);
        assert_eq!(summarize(None).1, LineSeverity::Warning);
    }
}
