//! The drill of changes to a database that is in use, or that lacks a node. Its phases are in `scenario.sh`.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

const PHASES: &str = "install grants migrations unlogged_tables rename";

pub const DRILLS: &[Drill] = &[Drill {
    name: "busy-database",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "apply and migrations give way to queries; unlogged rows stop a move; renamed nodes fail over",
    run: |stage| {
        scenario::download(stage, "busy_database", seconds(900))?;
        scenario::run(stage, "busy_database", PHASES, seconds(1500))
    },
}];
