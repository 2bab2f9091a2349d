//! The drill of read pools, and of two Redis nodes with a witness. Its phases are in `scenario.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "replica-pair",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "pooled reads reach the replica, also after a switchover; two Redis nodes fail over with the witness's vote",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/replica_pair/scenario.sh'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(1800), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().collect::<Vec<_>>().join(", "))
}
