//! Drills of the two example regions, 40 ms apart. The steps are in `scenario.sh`.

use super::scenario;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const REGIONS: Drill = Drill {
    name: "regions",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Regions,
    modifies_hosts: false,
    expected: "a switch loses no row; writes and DNS leave a lost region within 5 minutes",
    run: |stage| {
        run(
            stage,
            "planned_switch fail_back promoted_in_the_future region_lost fail_back region_isolated fail_back",
        )
    },
};

pub const DRILLS: &[Drill] = &[
    REGIONS,
    Drill {
        name: "regions-operations",
        modifies_hosts: true,
        expected: "a rebuilt region never starts empty; a delay holds rows back",
        run: |stage| {
            let routine = "local_switchovers demote_and_resume rotation delayed_replica outdated_checkout";
            run(stage, &format!("{routine} switch_with_node_down empty_eu"))?;
            run(stage, "region_rebuilt")
        },
        ..REGIONS
    },
];

/// The spare hosts that form the second region.
const SECOND_REGION: [&str; 3] = ["bench9", "bench10", "bench11"];

pub fn install_regions(stage: &mut Stage) -> Result {
    stage.add_hosts(&SECOND_REGION)?;
    run(stage, "install first_rows").map(drop)
}

/// Adds gdnsd to the hosts' repository, which the script cannot do from the lab's network, and runs `steps`.
fn run(stage: &Stage, steps: &str) -> Result<String> {
    stage.lab.run(seconds(600), &["packages", "gdnsd"])?;
    scenario::run(stage, "regions", steps, seconds(1800))
}
