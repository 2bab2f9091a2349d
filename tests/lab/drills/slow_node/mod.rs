//! The drill that installs a cluster while one node has a tenth of a core.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "slow-node",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "apply installs a cluster on a node with a tenth of a core, or names the key that lets it",
    run: |stage| {
        scenario::run(
            stage,
            "slow_node",
            "prepare install converged longer_probes interrupted_backup",
            seconds(3000),
        )
    },
}];
