//! The drills of `upgrade --online` and `upgrade --link`. Their phases are in `scenario.sh`.

use super::major_upgrade::install_old_packages;
use super::scenario;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "online-upgrade",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "no client error and no lost row, also on the way back; both versions restore; interrupted runs resume",
        run: |stage| run(stage, BEHAVIOR),
    },
    Drill {
        name: "online-upgrade-haproxy",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "no client error and no lost row without a VIP, with strict synchronous replication",
        run: |stage| run(stage, "with_haproxy refusals through_haproxy"),
    },
    Drill {
        name: "online-upgrade-pause",
        cases: &[],
        tier: Tier::Soak,
        // These hosts have their files on a disk instead of in memory.
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "writes pause for < 5 s with 1 GB and with 5 GB",
        run: |stage| run(stage, "install_cluster refusals one_gigabyte five_gigabytes"),
    },
];

const BEHAVIOR: &str = "install_cluster refusals interrupted_copy upgrade_online restore_both_sides go_back interrupted_switch schema_change \
    failover restore_old_version upgrade_with_links";

fn run(stage: &mut Stage, phases: &str) -> Result<String> {
    install_old_packages(stage)?;
    scenario::run(stage, "online_upgrade", phases, seconds(3600))
}
