//! The drill that runs Vagrant's integration test with the Docker provider, inside a host of the lab.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "vagrant-docker",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "vagrant/test and the README's commands pass; a failed test leaves nothing behind",
    run: |stage| {
        scenario::download(stage, "vagrant", seconds(1800))?;
        scenario::run(stage, "vagrant", "failures integration_test readme", seconds(2400))
    },
}];
