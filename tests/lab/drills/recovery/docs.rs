//! Runs the commands of the backup and restore guides as printed.

use std::thread::sleep;

use super::super::destroyed::dump_recipient;
use super::{archived_time, insert, rows, wait_healthy};
use crate::command::{Result, ensure};
use crate::lab::seconds;
use crate::operator_dir::read;
use crate::page::DocPage;
use crate::stage::Stage;

const NAME: &[&str] = &["cold"];

pub fn run(stage: &mut Stage) -> Result<String> {
    let dumps = format!("[dumps]\nhosts = [\"node3\"]\nrecipients = [\"{}\"]", dump_recipient(stage)?);
    stage.workdir.edit("[dumps]\nenabled    = false\nrecipients = []", &dumps)?;
    let early = stage.expect(1, &["backup", "list"])?;
    ensure!(early.stderr.contains("node3: the backup tools are not installed yet"), "{}", early.describe());
    stage.apply()?;
    insert(stage, "A")?;
    Ok(format!("{}; {}", backups(stage)?, restore(stage)?))
}

fn backups(stage: &mut Stage) -> Result<String> {
    let mut page = DocPage::read("docs/guides/backups.md")?;
    for command in
        ["backup now", "backup list", "status", "backup verify", "backup now --full", "backup expire"]
    {
        page.run(stage, &format!("hacluster {command}"))?;
    }
    let leader = stage.cluster()?.leader("node1")?;
    bring_dumps(stage, &leader)?;
    page.use_host(Some(&leader));
    page.run(stage, "age -d -i dumps.key postgres-")?;
    page.run(stage, "age -d -i dumps.key cluster.")?;
    let found = stage.lab.sh(
        &leader,
        "test -s cold/cluster.toml && runuser -u postgres -- psql -XAtc 'select letter from letters' shop",
    )?;
    ensure!(found.trim() == "A", "the dump has {found:?}");
    // Drop the temporary `root` role, because `apply` refuses a superuser that the inventory does not
    // declare.
    let undo =
        "set -e; rm -r cold; cd /; sed -i '/^local shop root/d' /var/lib/postgresql/17/cold/pg_hba.conf
        runuser -u postgres -- psql -c 'drop database shop' -c 'drop role root' -c 'select pg_reload_conf()'";
    stage.lab.sh(&leader, undo)?;
    page.finish()
}

/// Gives root on `host` the prerequisites of the guide: the key, the two files and an empty
/// database.
fn bring_dumps(stage: &Stage, host: &str) -> Result {
    stage.lab.sh("node3", "systemctl start dump-databases; systemctl start dump-databases")?;
    let key = read(&stage.workdir.path("dumps.key"))?;
    stage.lab.sh(host, &format!("mkdir -p cold && cat >cold/dumps.key <<'END'\n{key}END"))?;
    let files =
        [("postgres-postgres", "postgres-shop.2026-12-20T030000"), ("cluster", "cluster.2026-12-20T093000")];
    for (prefix, name) in files {
        let file = stage.lab.sh("node3", &format!("base64 $(ls /srv/dumps/{prefix}.*.age | tail -n 1)"))?;
        stage.lab.sh(host, &format!("base64 -d >cold/{name}.age <<'END'\n{file}END"))?;
    }
    let login = "set -e; command -v age || apt-get -qq install age; cd /
        runuser -u postgres -- createdb shop
        runuser -u postgres -- psql -c 'create role root superuser login'
        sed -i '1i local shop root peer' /var/lib/postgresql/17/cold/pg_hba.conf
        runuser -u postgres -- psql -c 'select pg_reload_conf()'; sleep 1";
    stage.lab.sh(host, login).map(drop)
}

fn restore(stage: &mut Stage) -> Result<String> {
    let mut page = DocPage::read("docs/guides/restore.md")?;
    let time = archived_time(stage, |stage| page.run(stage, "hacluster backup list"))?;
    page.substitute("2026-12-20T09:08:43+01:00", &time)?;
    sleep(seconds(1));
    insert(stage, "B")?;
    page.run_typing(stage, "hacluster restore 2026", NAME)?;
    ensure!(rows(stage)? == "A", "the restore did not return to {time}");
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    page.run_typing(stage, "hacluster restore --undo", NAME)?;
    ensure!(rows(stage)? == "A B", "the undo did not bring the replaced data back");
    page.run_typing(stage, "hacluster restore --discard", NAME)?;
    page.run(stage, "hacluster restore 2026")?;
    page.run_typing(stage, "hacluster restore 2026", NAME)?;
    page.run_typing(stage, "hacluster restore latest --component", NAME)?;
    wait_healthy(stage)?;
    let status = stage.expect(0, &["status"])?.stdout;
    ensure!(
        status.matches("timescaledb.before-").count() == 2 && !status.contains("cold.before-"),
        "{status}"
    );
    stage.expect_converged()?;
    page.finish()
}
