//! The drill of a team's daily work with a Wagtail site, its worker and its job.

use super::apps::site::supply_traefik;
use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

const PHASES: &str = "install scaling_under_load maintenance releases_under_load graphs operators \
    patch_windows_under_load tunnel node_down haproxy timings";

pub const DRILLS: &[Drill] = &[Drill {
    name: "daily-work",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "no request to Wagtail fails in scaling, a release, a rollback or three patch windows; maintenance returns 503; the graphs show the load",
    run: |stage| {
        scenario::download(stage, "daily_work", seconds(1800))?;
        scenario::run(stage, "daily_work", "write_inventory", seconds(300))?;
        supply_traefik(stage)?;
        scenario::run(stage, "daily_work", PHASES, seconds(3600))
    },
}];
