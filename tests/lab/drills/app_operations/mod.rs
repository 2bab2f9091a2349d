//! The drill that takes applications through a rotation, a rollback, a move and a removal.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

const PHASES: &str = "install first_apply drivers rotation_under_load rollback_under_load configuration_under_load \
    compose_move_under_load stopped_service benchmark removal numeric_owners";

pub const DRILLS: &[Drill] = &[Drill {
    name: "app-operations",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "no request fails in a rotation beside a broken release, a rollback across a migration, a file change or a Compose move",
    run: |stage| {
        scenario::download(stage, "app_operations", seconds(1800))?;
        scenario::run(stage, "app_operations", PHASES, seconds(2400))
    },
}];
