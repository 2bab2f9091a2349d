//! Drills that bring the data of a single PostgreSQL server into a cluster.

mod behavior;
mod client;
mod copy;
mod coverage;
mod in_place;
mod shop;

pub use self::copy::install_with_source;
use crate::fixture::StartState;
use crate::runner::Drill;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "import-faults",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Import,
        modifies_hosts: false,
        expected: "an import names every loss, and leaves no trace if it fails; a cutover works after a failover",
        run: copy::survives_faults,
    },
    Drill {
        name: "import-under-load",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Import,
        modifies_hosts: true,
        expected: "1 GB arrives with equal checksums, no lost write, and a pause of at most 10 s",
        run: copy::imports_under_load,
    },
    Drill {
        name: "adopt-standalone",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Bare,
        modifies_hosts: true,
        expected: "a plain Debian server becomes the primary with all its rows; a failed start is rolled back",
        run: in_place::adopts_standalone_server,
    },
];
