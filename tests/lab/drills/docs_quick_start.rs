//! Runs the README's quick start as printed. A spare lab host is the control machine, because the
//! last step installs a systemd timer.

use std::fs;
use std::path::Path;

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::page::{DocPage, printed_word};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "docs-quick-start",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "every command works as printed; the recovery key alone decrypts the secrets",
    run: |stage| {
        let result = quick_start(stage);
        // Power off the control machine, so that its drift-check timer does not run during later
        // drills.
        let stopped = stage.lab.control(&["kill", LAPTOP]);
        result.and_then(|seen| stopped.map(|_| seen))
    },
}];

const LAPTOP: &str = "node5";
const INSTALL: &str = "export DEBIAN_FRONTEND=noninteractive; chmod 600 ~/.ssh/id_ed25519
apt-get -q update && apt-get -qy install age exim4-daemon-light bsd-mailx";
const KEY_WARNING: &str = "the recovery key is still on this machine";

fn quick_start(stage: &mut Stage) -> Result<String> {
    prepare_laptop(stage)?;
    let mut page = DocPage::read_section("README.md", "Quick start")?;
    page.use_host(Some(LAPTOP));
    let initialized =
        page.run_typing(stage, "hacluster init", &[&HOSTS.map(|_| "yes")[..], &[""]].concat())?;
    let planned = page.run(stage, "hacluster plan")?;
    ensure!(planned.stderr.contains(KEY_WARNING), "{}", planned.describe());
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    let status = page.run(stage, "hacluster status")?;
    ensure!(status.stdout.contains(": healthy."), "{}", status.describe());
    store_recovery_key(stage, &printed_word(&initialized, "/root/.local/share/")?)?;
    page.run(stage, "hacluster drift-check timer")?;
    stage.lab.sh(LAPTOP, "systemctl is-enabled hacluster-drift-cold.timer")?;
    stage.lab.sh(LAPTOP, "systemctl start hacluster-drift-cold.service")?;
    init_with_own_recipient(stage)?;
    page.finish()
}

fn prepare_laptop(stage: &Stage) -> Result {
    stage.lab.run(seconds(300), &["up", LAPTOP])?;
    stage.lab.control(&["reset", LAPTOP])?;
    let disk = stage.lab.run(seconds(5), &["root", LAPTOP])?.stdout;
    let files = [
        (stage.workdir.binary().to_owned(), "usr/local/bin/hacluster"),
        (stage.lab.cache.join("id_ed25519"), "root/.ssh/id_ed25519"),
        (stage.lab.cache.join("id_ed25519.pub"), "root/.ssh/id_ed25519.pub"),
    ];
    for (from, to) in files {
        fs::copy(from, Path::new(disk.trim()).join(to)).map_err(|error| format!("{to}: {error}"))?;
    }
    stage.lab.try_sh(LAPTOP, seconds(180), INSTALL)?.ok().map(drop)
}

/// Checks step 4 of the quick start: the files to commit hold no private key, and the warning stops
/// once the recovery key is moved.
fn store_recovery_key(stage: &Stage, key: &str) -> Result {
    let files = stage.lab.sh(LAPTOP, "cd cold && ! grep -r AGE-SECRET-KEY . && ls")?;
    ensure!(files == "cluster.toml\nsecrets.age\n", "the inventory's directory holds:\n{files}");
    let moved =
        format!("cd cold && mv {key} /mnt/key && hacluster --identity /mnt/key plan --detailed-exitcode");
    let planned = stage.lab.try_sh(LAPTOP, seconds(60), &moved)?.ok()?;
    ensure!(!planned.stderr.contains(KEY_WARNING), "{}", planned.describe());
    Ok(())
}

/// Checks that `init --recovery-recipient` lists the given key and creates no recovery key. The
/// given key must differ from the operator's key.
fn init_with_own_recipient(stage: &Stage) -> Result {
    let init = |key: &str| {
        let script =
            format!("hacluster --file other.toml init 192.168.15.101 --recovery-recipient \"{key}\"");
        stage.lab.try_sh(LAPTOP, seconds(60), &script)
    };
    for (key, error) in
        [("$(cat .ssh/id_ed25519.pub)", "own key"), ("age1typo", "age key with an invalid checksum")]
    {
        let refused = init(key)?;
        ensure!(refused.status == 1 && refused.stderr.contains(error), "{}", refused.describe());
    }
    init("$(age-keygen -y /mnt/key)")?.ok()?;
    let check =
        "grep -F $(age-keygen -y /mnt/key) other.toml && ! ls .local/share/hacluster/recovery-keys/*.txt";
    stage.lab.sh(LAPTOP, check).map(drop)
}
