//! The line of `status` that shows whether the next failover would be a fast one. Other checks report the faults.

use serde_json::json;

use super::synchronous::{SynchronousSettings, is_synchronous_standby};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

const UNIT: &str = "patroni-fence.service";

fn blocker(cluster: &StatusContext<'_>) -> Option<String> {
    let patroni = &cluster.view.services.patroni;
    if !SynchronousSettings::from_view(patroni).is_some_and(|settings| settings.is_quorum) {
        return Some("quorum commit is not in effect".to_owned());
    }
    if patroni.config.as_ref().is_some_and(|config| config["pause"] == true) {
        return Some("Patroni is paused".to_owned());
    }
    let mut voters = patroni.members.iter().filter(|row| is_synchronous_standby(row)).peekable();
    if voters.peek().is_none() {
        return Some("no standby is synchronous".to_owned());
    }
    voters.map(|row| patroni.host_of(&row.name)).find_map(|host| {
        match cluster.facts.get(host).and_then(|facts| facts.units.get(UNIT)?.present()) {
            Some(unit) => (unit.active != "active").then(|| format!("{UNIT} on {host} is {}", unit.active)),
            None => Some(format!("{UNIT} on {host} is not known to run")),
        }
    })
}

pub(super) fn add_status(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    let Some(timeout) = cluster.inventory.postgres.fast_failover_timeout else { return };
    let blocker = blocker(cluster);
    let text = blocker.as_ref().map_or_else(
        || format!("after {} s without a response from the primary", timeout.0),
        |why| format!("unavailable: {why}"),
    );
    section.lines.push(("fast failover", text, LineSeverity::Normal));
    section.values.insert("fast_failover", json!({ "timeout_seconds": timeout.0, "blocker": blocker }));
}
