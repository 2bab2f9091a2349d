//! Runs a shell scenario that downloads its own programs.

use std::time::Duration;

use crate::command::{Result, TimedCommand};
use crate::lab::repository_root;
use crate::stage::Stage;

/// Runs the phase `download` of `DIRECTORY/scenario.sh` in the machine's network, and then `phases` in the lab's.
pub fn download_and_run(stage: &Stage, directory: &str, phases: &str, limit: Duration) -> Result {
    let lab = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/{directory}/scenario.sh'", lab.display());
    let download = TimedCommand::new(limit, ["sh", "-c", &format!("{script} download")]);
    stage.lab.with_lab_env(download).dir(&stage.workdir.path(".")).run()?.ok()?;
    stage.workdir.shell(&stage.lab, limit, &format!("{script} {phases}"))?.run()?.ok().map(drop)
}
