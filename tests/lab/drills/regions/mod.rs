//! Drills of the two example regions, 40 ms apart. The steps are in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const REGIONS: Drill = Drill {
    name: "regions",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "a switch loses no row; writes and DNS leave a lost region within 5 minutes",
    run: |stage| {
        run(
            stage,
            &[
                "install first_rows planned_switch fail_back promoted_in_the_future region_lost fail_back region_isolated",
            ],
        )
    },
};

pub const DRILLS: &[Drill] = &[
    REGIONS,
    Drill {
        name: "regions-operations",
        expected: "a rebuilt region never starts empty; a delay holds rows back",
        run: |stage| {
            let routine = "local_switchovers demote_and_resume rotation delayed_replica outdated_checkout";
            run(
                stage,
                &[&format!("install first_rows {routine} switch_with_node_down empty_eu"), "region_rebuilt"],
            )
        },
        ..REGIONS
    },
];

/// The spare hosts that form the second region.
const SECOND_REGION: [&str; 3] = ["bench9", "bench10", "bench11"];

fn run(stage: &mut Stage, phases: &[&str]) -> Result<String> {
    stage.add_hosts(&SECOND_REGION)?;
    phases.iter().try_fold(String::new(), |_, steps| run_steps(stage, steps))
}

/// Adds gdnsd to the hosts' repository, which the script cannot do from the lab's network, and runs `steps`.
fn run_steps(stage: &Stage, steps: &str) -> Result<String> {
    stage.lab.run(seconds(600), &["packages", "gdnsd"])?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/regions/scenario.sh' {steps}", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(3600), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().trim_end_matches("; ").to_owned())
}
