//! The drill that builds three third-party applications from source, and operates them under load.

use crate::command::{Result, TimedCommand};
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "apps-from-source",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "Gitea, Django with Celery, and websocketd are built and served; no request fails in releases, a rollback, a rotation or a reboot",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    let lab = repository_root().join("tests/lab");
    let here = lab.join("drills/real_apps");
    let supply = TimedCommand::new(seconds(1800), [&*here.join("supply").to_string_lossy()]).run()?.ok()?;
    let script = format!("PATH='{}':$PATH bash '{}/scenario.sh'", lab.display(), here.display());
    let scenario = stage.workdir.shell(&stage.lab, seconds(3600), &script)?;
    let output = scenario.env("SUPPLY", supply.stdout.trim()).run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
