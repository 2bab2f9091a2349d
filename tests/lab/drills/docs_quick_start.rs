//! Runs the README's quick start and the tutorial as printed. A spare lab host is the control machine.

use std::fs;
use std::path::Path;

use crate::command::{Output, Result, ensure};
use crate::fixture::StartState;
use crate::lab::{NODES, seconds};
use crate::page::{DocPage, printed_word};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Bare,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill(
        "docs-quick-start",
        "every command works as printed; the recovery key alone decrypts the secrets",
        |stage| on_laptop(stage, quick_start),
    ),
    drill(
        "docs-tutorial",
        "every command works as printed; the row survives a failover, an undo and a restore",
        |stage| on_laptop(stage, tutorial),
    ),
];

const LAPTOP: &str = "node5";
const INSTALL: &str = "export DEBIAN_FRONTEND=noninteractive; chmod 600 ~/.ssh/id_ed25519
apt-get -q update && apt-get -qy install age exim4-daemon-light bsd-mailx postgresql-client-17";
const KEY_WARNING: &str = "the recovery key is still on this machine";

/// Powers off the control machine afterwards, so that its timers do not run during later drills.
fn on_laptop(stage: &mut Stage, run: fn(&mut Stage) -> Result<String>) -> Result<String> {
    prepare_laptop(stage)?;
    let result = run(stage);
    let stopped = stage.lab.control(&["kill", LAPTOP]);
    result.and_then(|seen| stopped.map(|_| seen))
}

fn expect_text(output: &Output, text: &str) -> Result {
    ensure!(output.combined().contains(text), "no {text:?}: {}", output.describe());
    Ok(())
}

/// Confirms the host keys, and gives no destination for alerts.
fn init(stage: &mut Stage, page: &mut DocPage) -> Result<Output> {
    page.use_host(Some(LAPTOP));
    page.run_typing(stage, "hacluster init", &[&NODES.map(|_| "yes")[..], &[""]].concat())
}

fn fail_over(stage: &mut Stage, page: &mut DocPage) -> Result {
    page.run_typing(stage, "hacluster drill kill-leader", &["cold"]).map(drop)
}

/// Finds the last large transaction, and reverses it.
fn undo(stage: &mut Stage, page: &mut DocPage) -> Result {
    let listed = page.run(stage, "hacluster undo --list")?.stdout;
    let line = listed.lines().find(|line| line.contains("deleted")).ok_or(listed.as_str())?;
    page.substitute("748", line.split_whitespace().next().unwrap_or_default())?;
    page.run_typing(stage, "hacluster undo 748", &["yes"]).map(drop)
}

fn quick_start(stage: &mut Stage) -> Result<String> {
    let mut page = DocPage::read_section("README.md", "Quick start")?;
    let initialized = init(stage, &mut page)?;
    expect_text(&page.run_typing(stage, "hacluster apply", &["yes"])?, KEY_WARNING)?;
    expect_text(&page.run(stage, "hacluster status")?, ": healthy.")?;
    fail_over(stage, &mut page)?;
    let sql = |text: &str| stage.lab.sh(LAPTOP, &format!("cd cold && hacluster psql app -c '{text}'"));
    sql("create table orders as select generate_series(1, 3000) id")?;
    sql("delete from orders")?;
    undo(stage, &mut page)?;
    stage.lab.sh(LAPTOP, "cd cold && hacluster psql app -c 'select count(*) from orders' | grep 3000")?;
    store_recovery_key(stage, &printed_word(&initialized, "/root/.local/share/")?)?;
    page.run(stage, "hacluster drift-check timer")?;
    stage.lab.sh(LAPTOP, "systemctl is-enabled hacluster-drift-cold.timer")?;
    stage.lab.sh(LAPTOP, "systemctl start hacluster-drift-cold.service")?;
    init_with_own_recipient(stage)?;
    page.finish()
}

fn tutorial(stage: &mut Stage) -> Result<String> {
    let mut page = DocPage::read("docs/getting-started/tutorial.md")?;
    let read_note = |stage: &mut Stage, page: &mut DocPage| {
        expect_text(&page.run(stage, r#"psql "$DSN" -c "SELECT"#)?, "hello")
    };
    init(stage, &mut page)?;
    page.run(stage, "hacluster validate")?;
    page.run(stage, "hacluster plan")?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    expect_text(&page.run(stage, "hacluster status")?, "cold: healthy.")?;
    for command in ["hacluster status --dsn", "hacluster output", "export PG", "export DSN", "psql"] {
        page.run(stage, command)?;
    }
    page.run_typing(stage, "hacluster switchover", &["yes"])?;
    read_note(stage, &mut page)?;
    fail_over(stage, &mut page)?;
    page.run(stage, r#"psql "$DSN" -c "DELETE"#)?;
    undo(stage, &mut page)?;
    read_note(stage, &mut page)?;
    expect_text(&page.run(stage, "hacluster backup list")?, "full")?;
    let time = page.run(stage, "sleep 5; date")?.stdout;
    page.substitute("2026-12-20T09:08:43+01:00", time.trim())?;
    page.run(stage, r#"psql "$DSN" -c "DROP"#)?;
    page.run_typing(stage, "hacluster restore 2026", &["cold"])?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    read_note(stage, &mut page)?;
    page.run_typing(stage, "hacluster restore --discard", &["cold"])?;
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

/// Checks that the files to commit hold no private key, and that the warning stops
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
