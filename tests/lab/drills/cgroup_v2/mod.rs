//! Runs the lab itself in a guest whose kernel has only cgroup v2. The steps are in `scenario.sh`.

use crate::command::{Result, TimedCommand};
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "containers-under-cgroup-v2",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "a lab host runs containers with working memory limits, and leaves no cgroup behind",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    stage.shut_down()?;
    let script = repository_root().join("tests/lab/drills/cgroup_v2/scenario.sh");
    let output = stage.lab.with_lab_env(TimedCommand::new(seconds(2400), [script])).run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
