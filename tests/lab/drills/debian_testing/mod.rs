//! The drill with the newest versions of the database stack. Its phases are in `scenario.sh`.

use super::scenario;
use crate::bucket::S3Server;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

const PHASES: &str = "install_cluster fast_failover backup_and_copy point_in_time rolling_restart lost_slot";

pub const DRILLS: &[Drill] = &[Drill {
    name: "debian-testing",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Forky,
    modifies_hosts: true,
    expected: "an installation, a fast failover, a backup with a copy, a restore and a rolling restart lose no row",
    run: |stage| {
        scenario::download(stage, "debian_testing", seconds(900))?;
        let _server = S3Server::start(stage)?;
        S3Server::create_bucket(stage, "copies")?;
        scenario::run(stage, "debian_testing", PHASES, seconds(1800))
    },
}];
