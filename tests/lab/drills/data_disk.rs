//! Drills in which the primary's data disk fills up.
//!
//! Another member must take over, and the old primary must rejoin as a replica once space is freed.

use crate::command::{Result, ensure, wait_for};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

const fn drill(name: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    let expected = "another member leads, nothing is lost, and the old leader follows once there is room";
    Drill { name, cases: &[], tier: Tier::Full, ground: Ground::Synchronous, disturbs: true, expected, run }
}

pub const DRILLS: &[Drill] = &[
    drill("data-disk-full", |stage| full(stage, FILL)),
    drill("data-disk-full-unseen", |stage| full(stage, &unseen())),
];

/// The longest acceptable downtime, in seconds.
const GAP: f64 = 60.0;

/// A script that moves a host's PostgreSQL data to a tmpfs with only 300 MB of free space.
pub(super) const SMALL: &str = "set -e
running=$(systemctl list-units --plain --no-legend --state=active patroni.service timescaledb.service | cut -d ' ' -f 1)
systemctl stop $running
mkdir /run/small
mount -t tmpfs -o size=$(($(du -sm /var/lib/postgresql | cut -f 1) + 300))m small /run/small
cp -a /var/lib/postgresql/. /run/small/
mount --bind /run/small /var/lib/postgresql
systemctl start $running";
/// A script that moves the data back to the host's own disk, where it survives a power cut.
pub(super) const LARGE: &str = "set -e
running=$(systemctl list-units --plain --no-legend --state=active patroni.service timescaledb.service | cut -d ' ' -f 1)
systemctl stop $running
umount /var/lib/postgresql
find /var/lib/postgresql -mindepth 1 -delete
cp -a /run/small/. /var/lib/postgresql/
umount /run/small
rmdir /run/small
systemctl start $running";
pub(super) const FILL: &str = "dd if=/dev/zero of=/var/lib/postgresql/filler bs=1M status=none || :";
pub(super) const ROOM: &str = "rm /var/lib/postgresql/filler";
/// A script that makes PostgreSQL need a new WAL segment.
pub(super) const NEXT: &str = "cd / && runuser -u postgres -- psql -qAtXc 'select pg_switch_wal()' || :";

/// Returns a script that fills the disk while Patroni is suspended, and then kills Patroni.
///
/// Patroni misses the PostgreSQL crash, as it does if it polls during crash recovery. It must not
/// try to remain the primary: with `primary_start_timeout` above 0, that leaves the cluster with
/// neither a synchronous standby nor a primary.
fn unseen() -> String {
    let signal = |name: &str| format!("systemctl kill --kill-whom=main -s {name} patroni");
    let ends = format!(
        "for _ in $(seq 40); do test -e /var/lib/postgresql/*/cold/postmaster.pid || break; {NEXT}; sleep 0.2; done"
    );
    [&signal("STOP"), FILL, &ends, &signal("KILL")].join("\n")
}

fn full(stage: &mut Stage, fill: &str) -> Result<String> {
    let cluster = stage.cluster()?;
    for node in NODES {
        stage.lab.sh(node, SMALL)?;
        cluster.wait_healthy(&HOSTS, seconds(60))?;
    }
    // The restarts above moved the primary, which selects a synchronous standby a few seconds
    // later.
    wait_for("a synchronous standby", seconds(60), seconds(1), || stage.expect(0, &["status"]))?;
    let victim = &*cluster.leader("nas")?;

    let inserter = Inserter::start(stage)?;
    let at = clock();
    stage.lab.sh(victim, fill)?;
    wait_for("another leader", seconds(180), seconds(1), || {
        stage.lab.sh(victim, NEXT)?;
        let leader = cluster.leader("nas")?;
        ensure!(leader != victim, "{victim} still leads");
        Ok(())
    })?;
    inserter.wait_acks(clock(), 10, seconds(60))?;
    let said = stage.expect(2, &["status"])?.stdout;
    ensure!(said.contains(&format!("/var/lib/postgresql on {victim} is nearly full")), "{said}");
    stage.lab.sh(victim, ROOM)?;
    cluster.wait_healthy(&HOSTS, seconds(180))?;
    let log = inserter.finish()?;
    let ((lost, _), gap) = (log.lost(at), log.gap(at)?);
    ensure!(lost == 0, "{lost} of {} acknowledged rows are lost", log.acked());
    ensure!(gap <= GAP, "nobody could write for {gap:.1} s");
    stage.figure("without a write", gap);
    Ok(format!("nobody could write for {gap:.1} s, {} rows acknowledged, 0 lost", log.acked()))
}
