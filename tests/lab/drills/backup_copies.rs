//! Drill of `[[backup_copy]]` on one node. The steps are in `backup_copies.sh`.

use crate::bucket::S3Server;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "backup-copies",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "a copy keeps what its source expires, survives a lost source, and restores every row",
    run,
}];

fn run(stage: &mut Stage) -> Result<String> {
    let _server = S3Server::start(stage)?;
    ["month", "quarter"].into_iter().try_for_each(|name| S3Server::create_bucket(stage, name))?;
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/backup_copies.sh'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(1500), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
