//! Drill of Redis with one standby. The scenario is in `redis_standby.sh`.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "redis-standby",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "a promotion survives apply, reboots and the old primary's return; no key is lost",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    let inventory = read(&stage.workdir.path("cluster.toml"))?;
    let (two_nodes, _) = inventory.split_once("[[node]]\nname    = \"node3\"").ok_or("there is no node3")?;
    stage.workdir.write("cluster.toml", two_nodes)?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/redis_standby.sh'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(900), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
