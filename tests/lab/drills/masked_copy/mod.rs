//! The drill of `import backup`. Its phases are in `scenario.sh`.

use super::scenario;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "masked-copy",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "no planted value is in the staging database, its files or its backups, also after an interruption",
    run: |stage| {
        scenario::download(stage, "masked_copy", seconds(300))?;
        scenario::run(
            stage,
            "masked_copy",
            "install_clusters refusals interrupted copy again logins",
            seconds(1200),
        )
    },
}];
