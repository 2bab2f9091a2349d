//! The drill of OpenSSH configurations. Its phases are in `scenario.sh`.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "ssh-setups",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "init, plan and psql reach a node with each configuration that works for ssh; the hardware key is a stand-in",
    run: |stage| scenario::run(stage, "ssh_setups", "first_contact install_node setups", seconds(900)),
}];
