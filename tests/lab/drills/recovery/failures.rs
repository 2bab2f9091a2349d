//! Drills for restores that fail, are interrupted or run out of disk space.

use super::{archive_wal, insert, now, query, restore, rows, wait_for_cleanup, wait_healthy};
use crate::command::{Output, Result, ensure, signal};
use crate::lab::{HOSTS, seconds};
use crate::stage::{APPLY_TIMEOUT, Stage};

const ARCHIVE: &str = "/srv/backups/postgres/archive/cold";

pub fn run(stage: &mut Stage) -> Result<String> {
    insert(stage, "A")?;
    let segment = archive_wal(stage)?;
    insert(stage, "B")?;
    let time = now();
    insert(stage, "C")?;
    let before = query(stage, "select pg_postmaster_start_time()")?;
    refused(stage, &time, &segment)?;
    for name in ["INT", "KILL"] {
        let output = interrupt(stage, &time, name)?;
        ensure!(name == "KILL" || output.status == 5, "{}", output.describe());
    }
    ensure!(query(stage, "select pg_postmaster_start_time()")? == before, "the primary was restarted");
    ensure!(rows(stage)? == "A B C", "a restore that did not finish changed the rows");
    stage.expect(0, &["switchover"])?;
    wait_healthy(stage)?;
    in_place(stage, &time)?;
    Ok("5 failures and 2 interruptions left the primary running; an in-place restore worked".to_owned())
}

fn refused(stage: &mut Stage, time: &str, segment: &str) -> Result {
    let not_reached = "FATAL:  recovery ended before configured recovery target was reached";
    fails(stage, "2020-01-01T00:00:00Z", "no backup was complete")?;
    fails(stage, "no-such-point", "is not in the WAL archive")?;
    let file = stage.lab.sh("nas", &format!("ls {ARCHIVE}/*/*/{segment}-*"))?.trim().to_owned();
    stage.lab.sh("nas", &format!("mv {file} /root/segment"))?;
    let status = stage.expect(2, &["status"])?;
    ensure!(status.stdout.contains(&format!("lacks WAL segment {segment}")), "{}", status.describe());
    fails(stage, time, not_reached)?;
    fails(stage, "latest", segment)?;
    stage.lab.sh("nas", &format!("cp -p /root/segment {file} && truncate -s 1000 {file}"))?;
    fails(stage, time, not_reached)?;
    stage.lab.sh("nas", &format!("mv /root/segment {file}")).map(drop)
}

fn fails(stage: &mut Stage, target: &str, cause: &str) -> Result {
    let output = stage.expect(1, &["restore", target, "--confirm", "cold"])?;
    let has = |text: &str| output.stderr.contains(text);
    ensure!(has(cause) && has("nothing was changed"), "{}", output.describe());
    wait_for_cleanup(stage)
}

/// Sends a signal to `restore` during recovery. The backup repository is frozen, so `restore`
/// cannot switch to the restored data before the signal arrives.
fn interrupt(stage: &Stage, time: &str, name: &str) -> Result<Output> {
    let leader = stage.cluster()?.leader("node1")?;
    let running = stage
        .workdir
        .hacluster(&stage.lab, APPLY_TIMEOUT, &["restore", time, "--confirm", "cold"])
        .start()?;
    let recovering =
        "timeout 60 sh -c 'until test -e /var/lib/postgresql/17/cold.restore; do sleep 0.02; done'";
    stage.lab.sh(&leader, recovering)?;
    stage.lab.sh("nas", "systemctl kill -s STOP pgbackrest")?;
    let locked = stage.workdir.hacluster(&stage.lab, seconds(60), &["backup", "now"]).run();
    signal(name, stage.workdir.find_pid("restore")?)?;
    let output = running.wait();
    let cleaned = wait_for_cleanup(stage);
    stage.lab.sh("nas", "systemctl kill -s CONT pgbackrest")?;
    ensure!(locked?.stderr.contains("hacluster restore"), "the restore did not hold the lock");
    cleaned.and(output)
}

/// Checks an in-place restore, with every member's data on a disk that is too small for a second
/// copy.
fn in_place(stage: &mut Stage, time: &str) -> Result {
    let shrink = "set -e; systemctl stop patroni; ! systemctl -q is-active timescaledb || systemctl stop timescaledb
        cd /var/lib/postgresql; mv 17 17.old; mkdir 17; mount -t tmpfs -o size=2g,uid=postgres,mode=755 none 17
        cp -a 17.old/. 17; rm -rf 17.old; mount -o remount,size=$(($(df -B1 --output=used 17 | tail -n 1) + 480000000)) 17
        systemctl start patroni; ! test -d 17/timescaledb || systemctl start timescaledb";
    stage.lab.on_all(&HOSTS, shrink)?;
    wait_healthy(stage)?;
    let declined = stage.expect(1, &["restore", time])?;
    ensure!(declined.stdout.contains("The restore runs in place"), "{}", declined.describe());
    restore(stage, &[time], "A B")?;
    stage.lab.on_all(&HOSTS, "! ls -d /var/lib/postgresql/17/*.before-*")?;
    wait_for_cleanup(stage)
}
