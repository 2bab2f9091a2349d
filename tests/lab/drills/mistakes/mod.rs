//! The drills of `undo`, `branch` and `app deploy --check`. Their phases are in `scenario.sh`.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

const PHASES: &str = "install_application without_base_copy enable_base_copy guide isolation masking release_check \
    after_failover branch_node_down after_restore full_disk removal";

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "mistakes",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "undo and branches work with and without the base copy, after a failover and a restore; a full disk stops only branches",
        run: |stage| {
            scenario::download(stage, "mistakes", seconds(1800))?;
            scenario::run(stage, "mistakes", PHASES, seconds(2400))
        },
    },
    Drill {
        name: "mistakes-large",
        cases: &[],
        tier: Tier::Soak,
        // These hosts have their disks on a volume, because the database does not fit into memory.
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "no write is lost; reports the times of a branch and an undo under load, at 1 GB and 10 GB",
        run: |stage| {
            scenario::download(stage, "mistakes", seconds(1800))?;
            scenario::run(stage, "mistakes", "install_pair measure_small measure_large", seconds(3600))
        },
    },
];
