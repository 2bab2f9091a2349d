//! The lines of a plan that explain a change to how commits and the primary are protected.

use super::dynamic_config::PatroniConfig;
use crate::plan::Assessment;

pub(crate) fn describe(changes: &[&Assessment]) -> Vec<String> {
    let settings =
        changes.iter().filter(|one| one.kind.is::<PatroniConfig>()).flat_map(|one| one.change.fields());
    let is_on = |value: &str| matches!(value, "true" | "quorum");
    let replication = settings.filter(|field| is_on(&field.from) != is_on(&field.to)).filter_map(|field| {
        match (field.name.as_str(), is_on(&field.to)) {
            ("synchronous_mode", true) => {
                Some("commits wait for a standby from now on, so they take longer, and a failover keeps them")
            }
            ("synchronous_mode", false) => {
                Some("commits no longer wait for a standby, so a failover can lose the last ones")
            }
            ("synchronous_mode_strict", true) => {
                Some("commits block from now on while no standby is available")
            }
            _ => None,
        }
    });
    let loads_watchdog = changes.iter().any(|one| one.id.ends_with("/command:software-watchdog"));
    let watchdog = loads_watchdog
        .then_some("a watchdog resets the primary's machine if Patroni hangs, except in a container");
    replication.chain(watchdog).map(str::to_owned).collect()
}
