//! The drill of `node drain`, `node remove` and outdated checkouts. Its phases are in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "node-outage",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "drain and remove wait for backups and move Redis; an outdated checkout harms no member and no pin",
    run,
}];

const PHASES: &str = "install add_node unlisted_member pinned_version drain unlisted_dead_member remove";

fn run(stage: &mut Stage) -> Result<String> {
    let dir = repository_root().join("tests/lab");
    let script =
        format!("PATH='{0}':$PATH bash '{0}/drills/node_outage/scenario.sh' {PHASES}", dir.display());
    stage.workdir.shell(&stage.lab, seconds(1800), &script)?.run()?.ok()?;
    Ok("drained and removed the Redis primary's node".to_owned())
}
