//! The backup and restore drills whose phases are in `phases.sh`.

use crate::bucket::S3Server;
use crate::command::Result;
use crate::lab::{repository_root, seconds};
use crate::stage::Stage;

fn run_phases(stage: &Stage, phases: &str) -> Result {
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/recovery/phases.sh' {phases}", dir.display());
    stage.workdir.shell(&stage.lab, seconds(3000), &script)?.run()?.ok().map(drop)
}

pub fn every_primary(stage: &mut Stage) -> Result<String> {
    let _bucket = S3Server::start(stage)?;
    S3Server::create_bucket(stage, "cold")?;
    S3Server::add_to_inventory(stage)?;
    S3Server::declare_ca(stage)?;
    run_phases(stage, "with_backup_host with_bucket with_sftp")?;
    Ok("4 primaries archived to a backup host, a bucket and an SFTP account".to_owned())
}

pub fn false_successes(stage: &mut Stage) -> Result<String> {
    stage.lab.run(seconds(900), &["packages", "faketime"])?;
    run_phases(stage, "stopped_repository damaged_page repaired_page damaged_timescaledb")?;
    Ok("a stopped repository, damaged pages and a failed reinit were reported; the good backups stayed"
        .to_owned())
}

pub fn unsafe_windows(stage: &mut Stage) -> Result<String> {
    run_phases(stage, "member_starts_during_switch interrupted_discard")?;
    Ok("the switch gave way to a running primary; a partly deleted copy was not offered for an undo"
        .to_owned())
}
