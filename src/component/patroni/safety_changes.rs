//! The lines of a plan that explain a change to how commits and the primary are protected.

use std::future::ready;

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;

use super::dynamic_config::PatroniConfig;
use crate::component::plan_checks::{Findings, PlanChecks, ProposedChanges};

pub(crate) struct SafetyChanges;

impl PlanChecks for SafetyChanges {
    fn review<'a>(&self, proposed: ProposedChanges<'a>) -> LocalBoxFuture<'a, Findings> {
        ready(Findings { warnings: describe(proposed), ..Findings::default() }).boxed_local()
    }
}

fn describe(proposed: ProposedChanges<'_>) -> Vec<String> {
    let changes = proposed.changes;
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
    let loads_watchdog = proposed.has_step("patroni", "software-watchdog");
    let watchdog = loads_watchdog
        .then_some("a watchdog resets the primary's machine if Patroni hangs, except in a container");
    replication.chain(watchdog).map(str::to_owned).collect()
}
