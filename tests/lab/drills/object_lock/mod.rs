//! The drill of backups in a bucket with object lock. Its phases are in `scenario.sh`.

use crate::bucket;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "object-lock",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "an unlocked bucket is reported; all rows return after the node's key has deleted all it can",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    let weed = bucket::install(&stage.lab.cache)?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/object_lock/scenario.sh'", dir.display());
    let command = stage.workdir.shell(&stage.lab, seconds(1500), &script)?;
    let output = command.env("WEED", &weed).run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
