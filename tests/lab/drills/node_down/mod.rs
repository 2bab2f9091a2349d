//! The drills of a site with a worker, a job and monitoring. Their phases are in `scenario.sh`.

use super::scenario;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "app-alerts",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "a job runs once; a killed container and a failed job are mailed within 3 minutes; no way past a login; a release without a node",
        run: |stage| run(stage, "install job_runs_once alerts login missed_release", 1800),
    },
    Drill {
        name: "node-down-matrix",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "with each node off, every command and component succeeds, or refuses before a change; no request fails",
        run: |stage| run(stage, "install without_node3 without_node1 without_node2", 5400),
    },
];

fn run(stage: &Stage, phases: &str, limit: u64) -> Result<String> {
    scenario::download(stage, "node_down", seconds(1800))?;
    scenario::run(stage, "node_down", phases, seconds(limit))
}
