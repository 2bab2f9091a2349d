//! The drill of `why`, `forecast`, `insights` and `console`. Its phases are in `scenario.sh`.

use crate::command::{Result, TimedCommand};
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "inspection",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "each fault has its cause, the client's downtime within 2 s and its lost rows; the console follows",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    let install = ". tests/prepare.sh && install_packages chromium chromium-driver fonts-dejavu-core";
    TimedCommand::new(seconds(600), ["bash", "-c", install]).dir(repository_root()).run()?.ok()?;
    stage.lab.run(seconds(600), &["packages", "docker.io", "docker-cli", "docker-compose"])?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/inspection/scenario.sh'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(4800), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().collect::<Vec<_>>().join(", "))
}
