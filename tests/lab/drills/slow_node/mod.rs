//! Drills in which the first primary of a new cluster is slow, or is replaced during a backup.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

const SLOW_NODE: Drill = Drill {
    name: "slow-node",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "apply installs a cluster on a node with a tenth of a core, or names the key that lets it",
    run: |stage| {
        scenario::run(stage, "slow_node", "throttle prepare install converged longer_probes", seconds(3000))
    },
};

pub const DRILLS: &[Drill] = &[
    SLOW_NODE,
    Drill {
        name: "backup-across-failover",
        expected: "a backup that loses its primary is repeated, and the cluster is healthy",
        run: |stage| scenario::run(stage, "slow_node", "prepare install interrupted_backup", seconds(1200)),
        ..SLOW_NODE
    },
];
