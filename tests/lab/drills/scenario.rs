//! Runs a drill that is a shell scenario.

use std::time::Duration;

use crate::command::{Result, TimedCommand};
use crate::lab::repository_root;
use crate::stage::Stage;

/// Runs the phase `download` of `DIRECTORY/scenario.sh` in the machine's network, and then `phases` in the lab's.
pub fn download_and_run(stage: &Stage, directory: &str, phases: &str, limit: Duration) -> Result {
    download(stage, directory, limit)?;
    run(stage, directory, phases, limit).map(drop)
}

pub fn download(stage: &Stage, directory: &str, limit: Duration) -> Result {
    let download = TimedCommand::new(limit, ["sh", "-c", &format!("{} download", command(directory))]);
    stage.lab.with_lab_env(download).dir(&stage.workdir.path(".")).run()?.ok().map(drop)
}

/// Runs `phases` of `DIRECTORY/scenario.sh` in the lab's network, and returns the lines that they print.
pub fn run(stage: &Stage, directory: &str, phases: &str, limit: Duration) -> Result<String> {
    let script = format!("{} {phases}", command(directory));
    let output = stage.workdir.shell(&stage.lab, limit, &script)?.run()?.ok()?;
    Ok(output.stdout.lines().collect::<Vec<_>>().join("; "))
}

fn command(directory: &str) -> String {
    let lab = repository_root().join("tests/lab");
    format!("PATH='{0}':$PATH bash '{0}/drills/{directory}/scenario.sh'", lab.display())
}
