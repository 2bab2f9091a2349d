//! Drills in which the primary's data disk fills up.
//!
//! Another member must take over, and the old primary must rejoin as a replica once space is freed.

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    let expected = "a failover without data loss; the old primary rejoins once it has space";
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill("data-disk-full", |stage| fill_primary_disk(stage, FILL_DISK)),
    drill("data-disk-full-unseen", |stage| fill_primary_disk(stage, &unnoticed_crash_script())),
];

/// The longest acceptable downtime, in seconds.
const MAX_DOWNTIME_SECS: f64 = 60.0;

/// A script that moves a host's PostgreSQL data to a tmpfs with only 300 MB of free space.
pub(super) const MOVE_TO_SMALL_DISK: &str = "set -e
running=$(systemctl list-units --plain --no-legend --state=active patroni.service timescaledb.service | cut -d ' ' -f 1)
systemctl stop $running
mkdir /run/small
mount -t tmpfs -o size=$(($(du -sm /var/lib/postgresql | cut -f 1) + 300))m small /run/small
cp -a /var/lib/postgresql/. /run/small/
mount --bind /run/small /var/lib/postgresql
systemctl start $running";
/// A script that moves the data back to the host's own disk, where it survives a power cut.
pub(super) const MOVE_TO_HOST_DISK: &str = "set -e
running=$(systemctl list-units --plain --no-legend --state=active patroni.service timescaledb.service | cut -d ' ' -f 1)
systemctl stop $running
umount /var/lib/postgresql
find /var/lib/postgresql -mindepth 1 -delete
cp -a /run/small/. /var/lib/postgresql/
umount /run/small
rmdir /run/small
systemctl start $running";
pub(super) const FILL_DISK: &str = "dd if=/dev/zero of=/var/lib/postgresql/filler bs=1M status=none || :";
pub(super) const FREE_DISK: &str = "rm /var/lib/postgresql/filler";
/// A script that makes PostgreSQL need a new WAL segment.
pub(super) const SWITCH_WAL: &str =
    "cd / && runuser -u postgres -- psql -qAtXc 'select pg_switch_wal()' || :";

/// Returns a script that fills the disk while Patroni is suspended, and then kills Patroni.
///
/// Patroni misses the PostgreSQL crash, as it does if it polls during crash recovery. It must not
/// try to remain the primary: with `primary_start_timeout` above 0, that leaves the cluster with
/// neither a synchronous standby nor a primary.
fn unnoticed_crash_script() -> String {
    let signal = |name: &str| format!("systemctl kill --kill-whom=main -s {name} patroni");
    let wait_for_crash = format!(
        "for _ in $(seq 40); do test -e /var/lib/postgresql/*/cold/postmaster.pid || break; {SWITCH_WAL}; sleep 0.2; done"
    );
    [&signal("STOP"), FILL_DISK, &wait_for_crash, &signal("KILL")].join("\n")
}

fn fill_primary_disk(stage: &mut Stage, fill_script: &str) -> Result<String> {
    let cluster = stage.cluster()?;
    for node in NODES {
        stage.lab.sh(node, MOVE_TO_SMALL_DISK)?;
        cluster.wait_healthy(&HOSTS, seconds(60))?;
    }
    // The restarts above moved the primary, which selects a synchronous standby a few seconds
    // later.
    wait_for("a synchronous standby", seconds(60), seconds(1), || stage.expect(0, &["status"]))?;
    let victim = &*cluster.leader("nas")?;

    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    stage.lab.sh(victim, fill_script)?;
    wait_for("another leader", seconds(180), seconds(1), || {
        stage.lab.sh(victim, SWITCH_WAL)?;
        let leader = cluster.leader("nas")?;
        ensure!(leader != victim, "{victim} is still the leader");
        Ok(())
    })?;
    inserter.wait_acks(unix_time(), 10, seconds(60))?;
    let status = stage.expect(2, &["status"])?.stdout;
    ensure!(status.contains(&format!("/var/lib/postgresql on {victim} is nearly full")), "{status}");
    stage.lab.sh(victim, FREE_DISK)?;
    cluster.wait_healthy(&HOSTS, seconds(180))?;
    let log = inserter.finish()?;
    let ((lost, _), gap) = (log.lost(started_at), log.longest_gap(started_at)?);
    ensure!(lost == 0, "{lost} of {} acknowledged rows are lost", log.acked());
    ensure!(gap <= MAX_DOWNTIME_SECS, "writes were down for {gap:.1} s");
    stage.record_measurement("write downtime", gap);
    Ok(format!("writes were down for {gap:.1} s, {} rows acknowledged, 0 lost", log.acked()))
}
