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
        run: |stage| {
            let released = super::releases::released_program("c5a994d0")?;
            let directory = released.parent().ok_or("the release has no directory")?;
            std::os::unix::fs::symlink(directory, stage.workdir.path("released"))
                .map_err(|error| error.to_string())?;
            run(stage, "with_haproxy refusals started_by_release through_haproxy discard")
        },
    },
    Drill {
        name: "upgrade-objects-17",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "every kind of object reaches PostgreSQL 18 and returns; --link keeps a slot and a subscription",
        run: |stage| {
            scenario::download_and_run(stage, "online_upgrade", "", seconds(900))?;
            let phases =
                "install_17 restore_tables remove_timescaledb online_from_17 add_replication link_from_17";
            scenario::run(stage, "online_upgrade", phases, seconds(3600))
        },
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

pub const MONITORED: &[Drill] = &[Drill {
    name: "upgrade-objects-15",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "every kind of object reaches PostgreSQL 17 and returns, with monitoring, after a failover during the copy",
    run: |stage| {
        scenario::download_and_run(stage, "online_upgrade", "", seconds(900))?;
        let packages = super::monitoring::PACKAGES.split_whitespace();
        stage.lab.run(seconds(600), &["packages"].into_iter().chain(packages).collect::<Vec<_>>())?;
        run(stage, "install_15 lossy_objects failover_during_copy online_from_15 copy_from_15")
    },
}];

const BEHAVIOR: &str = "install_cluster refusals interrupted_copy upgrade_online restore_both_sides go_back interrupted_switch schema_change \
    failover restore_old_version upgrade_with_links";

fn run(stage: &mut Stage, phases: &str) -> Result<String> {
    install_old_packages(stage)?;
    scenario::run(stage, "online_upgrade", phases, seconds(3600))
}
