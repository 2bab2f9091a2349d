//! The programs of earlier releases, and the recording of the files that a release stores.

use std::fs;
use std::path::PathBuf;

use crate::command::{Result, TimedCommand};
use crate::lab::{repository_root, seconds};
use crate::operator_dir::read;
use crate::stage::Stage;

/// Returns the program of an earlier release, which is built on first use.
pub(super) fn released_program(release: &str) -> Result<PathBuf> {
    let script = repository_root().join("tests/compat/build-release");
    let built = TimedCommand::new(seconds(1800), [script.as_os_str(), release.as_ref()]).run()?.ok()?;
    Ok(built.stdout.trim().into())
}

/// Runs `work` with the program of an earlier release.
pub(super) fn with_release<T>(
    stage: &mut Stage,
    release: &str,
    work: impl FnOnce(&mut Stage) -> Result<T>,
) -> Result<T> {
    let current = stage.workdir.use_program(released_program(release)?);
    let result = work(stage);
    stage.workdir.use_program(current);
    result
}

/// Applies the release's inventory in `tests/compat`, and saves the files that the release stores beside it.
pub(super) fn record(stage: &mut Stage, release: &str) -> Result {
    let directory = repository_root().join("tests/compat").join(release);
    let cache = stage.lab.cache.to_string_lossy().into_owned();
    let inventory = read(&directory.join("cluster.toml"))?;
    stage.workdir.write("cluster.toml", &inventory.replace("~/.cache/hacluster-lab", &cache))?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    // The newest journal is short, because its run has changed one setting.
    stage.workdir.edit("[postgres]\n", "[postgres]\nmaximum_lag_on_failover = 2097152\n")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let journal = "cat \"$(find state -name '*.jsonl' | sort | tail -n 1)\"";
    let files = [
        ("journal.jsonl", stage.workdir.shell(&stage.lab, seconds(10), journal)?.run()?.ok()?.stdout),
        ("ledger.json", stage.lab.sh("node1", "cat /var/lib/hacluster/ledger.json")?),
        ("stored-secrets.toml", read(&stage.workdir.path("secrets.toml"))?),
    ];
    files.iter().try_for_each(|(name, text)| {
        let text = text.replace(&cache, "~/.cache/hacluster-lab");
        fs::write(directory.join(name), text).map_err(|error| error.to_string())
    })
}
