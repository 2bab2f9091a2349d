//! Reads the notifications that Alertmanager has delivered to the drill's webhook.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::{parse_json, string_field};
use crate::command::Result;
use crate::operator_dir;
use crate::stage::Stage;

/// The notice of a failover. It reports an event, and so has no fault that lasts.
pub const FAILOVER: &str = "PostgresFailover";
/// The alert for three failovers within an hour. It ends with that hour, and not with a step.
pub const FAILOVER_LOOP: &str = "PostgresFailoverLoop";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Alert {
    pub name: String,
    pub node: String,
}

impl Alert {
    pub fn new(name: &str, node: &str) -> Self {
        let node = if name == FAILOVER { "" } else { node };
        Self { name: name.to_owned(), node: node.to_owned() }
    }
}

pub struct Notification {
    pub alert: Alert,
    pub is_firing: bool,
    pub summary: String,
}

/// Returns the notifications in the order of their delivery.
pub fn read(stage: &Stage) -> Result<Vec<Notification>> {
    let mut notifications = Vec::new();
    for line in operator_dir::read(&stage.workdir.path("webhook.log"))?.lines() {
        for alert in parse_json(line)?["body"]["alerts"].as_array().into_iter().flatten() {
            let label = |name: &str| string_field(&alert["labels"], name);
            notifications.push(Notification {
                alert: Alert::new(&label("alertname"), &label("node")),
                is_firing: alert["status"] == "firing",
                summary: string_field(&alert["annotations"], "summary"),
            });
        }
    }
    Ok(notifications)
}

/// Returns the alerts that a reader of the notifications takes to be firing.
pub fn firing(notifications: &[Notification]) -> BTreeSet<Alert> {
    let newest: BTreeMap<&Alert, bool> =
        notifications.iter().map(|sent| (&sent.alert, sent.is_firing)).collect();
    let firing = newest
        .into_iter()
        .filter(|(alert, is_firing)| *is_firing && ![FAILOVER, FAILOVER_LOOP].contains(&alert.name.as_str()));
    firing.map(|(alert, _)| alert.clone()).collect()
}
