//! Drills of `hacluster rehearse`. The lab's hosts are the real cluster, and the phases are in `phases.sh`.

use crate::command::{Result, TimedCommand};
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const REHEARSAL: Drill = Drill {
    name: "rehearsal",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Fresh,
    modifies_hosts: true,
    expected: "a rehearsal catches a bad setting and a wrong passphrase, and the real cluster stays unchanged",
    run: |stage| {
        write_inventory(stage, "cluster.toml", "version = 17")?;
        download_packages(stage, &[])?;
        run(
            stage,
            "install refusals bad_setting good_setting restored_rows wrong_passphrase fault is_untouched",
        )?;
        Ok("two rehearsals failed as they should, three passed, and the real cluster is unchanged".to_owned())
    },
};

pub const DRILLS: &[Drill] = &[
    REHEARSAL,
    Drill {
        name: "rehearsal-upgrade",
        expected: "Ctrl-C removes the copy, and a user who is not root rehearses a major upgrade",
        run: upgrade,
        ..REHEARSAL
    },
];

/// Debian 12's repository stands in for the PostgreSQL project's, as the source of a second major version.
fn upgrade(stage: &mut Stage) -> Result<String> {
    write_inventory(stage, "old.toml", "version = 15\npackages = \"pgdg\"")?;
    write_inventory(stage, "cluster.toml", "version = 17\npackages = \"pgdg\"")?;
    let source = format!("deb {} bookworm main", stage.lab.control(&["mirror"])?.stdout.trim());
    download_packages(stage, &["--from", "old.toml", "--apt-source", &source])?;
    run(stage, "interrupted killed upgrade")
}

fn write_inventory(stage: &Stage, file: &str, version: &str) -> Result {
    let text =
        include_str!("cluster.toml").replace("~/.cache/hacluster-lab", &stage.lab.cache.to_string_lossy());
    stage.workdir.write(file, &text.replace("version = 17", version)).map(drop)
}

/// Runs outside the lab's network, which has no mirror. `rehearse prepare` contacts no node.
fn download_packages(stage: &Stage, options: &[&str]) -> Result {
    let binary = stage.workdir.binary().to_string_lossy();
    let command = TimedCommand::new(seconds(900), [&[&binary, "rehearse", "prepare"], options].concat());
    command
        .dir(&stage.workdir.path(""))
        .env("XDG_STATE_HOME", stage.workdir.path("state"))
        .run()?
        .ok()
        .map(drop)
}

fn run(stage: &Stage, phases: &str) -> Result<String> {
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/rehearsal/phases.sh' {phases}", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(2400), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
