//! Drills for PostgreSQL tuning and extensions, on two members and a witness.

mod extensions;
mod memory;
mod parameters;
mod small_cluster;

use crate::fixture::StartState;
use crate::runner::Drill;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "tuning",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "the explained values are in effect, and only the members that the plan names restart",
        run: parameters::check_tuning,
    },
    Drill {
        name: "extensions",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Fresh,
        modifies_hosts: true,
        expected: "every extension works after a switchover and on a new node",
        run: extensions::check_extensions,
    },
    Drill {
        name: "tuning-memory",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::FreshWithContainers,
        modifies_hosts: true,
        expected: "a 4 GiB node with every service survives a load without an OOM kill",
        run: memory::check_full_stack,
    },
];
