//! The drills of fast failover, on the three nodes that `init` sets up. Their phases are in `scenario.sh`.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::{Tier, unless_soaking};

/// The timed phases come first.
const PHASES: &str = "install agent_cost commit_cost power_losses without_agents partitions lost_standby disturbed_agents \
    hung_primary guards planned_operations healing_partitions overload turn_off";

pub const DRILLS: &[Drill] = &[Drill {
    name: "fast-failover",
    cases: &[],
    tier: Tier::Repeated,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "writes resume within 10 s, no acknowledged row is lost, and a local pooler's clients see no error",
    run: |stage| {
        let arguments = format!("{} {PHASES}", unless_soaking("3 4 60", "20 50 1800"));
        scenario::run(stage, "fast_failover", &arguments, seconds(unless_soaking(2400, 7200)))
    },
}];
