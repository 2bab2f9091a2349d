//! Drills in which cluster members are frozen, unreachable or unable to take over.

use std::thread::sleep;
use std::time::{Duration, Instant};

use super::packet_filter::PacketFilter;
use super::{APPLY, add_drift, drifted_hosts, ensure_contains, fault_drill, postmasters, run_and_recover};
use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, VIP, address, seconds};
use crate::runner::Drill;
use crate::stage::Stage;

pub const DRILLS: &[Drill] = &[
    fault_drill("nas-unreachable", &["F73"], "exit 4, the rest converges, gap <= 2 s", |s| {
        run_and_recover(s, unreachable_nas_is_deferred)
    }),
    fault_drill("primary-frozen", &["F76"], "failover in 30 s; the old primary rejoins, 0 lost", |s| {
        run_and_recover(s, frozen_primary_is_replaced)
    }),
    fault_drill("patroni-stalls", &[], "the VIP stays for 3.3 s, and leaves within 6 s", |s| {
        run_and_recover(s, vip_survives_short_patroni_stall)
    }),
    fault_drill("switchover-without-candidate", &["F67"], "exit 1, cause shown, primary unchanged", |s| {
        run_and_recover(s, switchover_needs_a_candidate)
    }),
    fault_drill("etcd-out-of-space", &["F77"], "refused with a fix, 0 effects", |s| {
        run_and_recover(s, etcd_alarm_blocks_apply)
    }),
];

fn unreachable_nas_is_deferred(stage: &mut Stage) -> Result<String> {
    add_drift(stage, &["node1", "nas"])?;
    stage.lab.control(&["link", "nas", "down"])?;
    let applied = stage.expect(4, &APPLY);
    let drift_count = stage.lab.sh("node1", &format!("grep -c drill {} || :", super::DRIFT_FILE));
    stage.lab.control(&["link", "nas", "up"])?;
    let applied = applied?;
    ensure_contains(&applied, &["nas", "deferred"])?;
    ensure!(drift_count?.trim() == "0", "node1 is reachable but was not repaired");
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    ensure!(drifted_hosts(stage)? == ["nas"], "the NAS was repaired while it was unreachable");
    stage.limit_downtime(2.0);
    Ok(format!("exit 4 after {:.1} s, node1 repaired, nas deferred", applied.took.as_secs_f64()))
}

/// The time in seconds for which the old primary stays frozen after another member has taken over.
const EXTRA_FREEZE_SECONDS: u64 = 5;

/// Sends the other replicas WAL that the synchronous standby lacks, as a freeze sometimes does. Only that standby can be
/// promoted, so the others are then rewound at the same time.
const OUTRUN_SYNCHRONOUS_STANDBY: &str = r#"sql() { runuser -u postgres -- psql -XAtqc "$1"; }
cd / && kill -STOP "$(sql "select pid from pg_stat_replication where sync_state = 'sync'")" &&
sql 'set synchronous_commit = local; select txid_current()' && sleep 0.3"#;

fn frozen_primary_is_replaced(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.wait_healthy(&HOSTS, seconds(90))?;
    let host = HOSTS.into_iter().find(|host| *host == leader).ok_or("an unknown leader")?;
    let observer = HOSTS.into_iter().find(|other| *other != leader).ok_or("no other host to query")?;
    let signal_all = "systemctl kill --kill-whom=all --signal";
    stage.allow_outage(host);
    let since = crate::inserter::unix_time();
    stage.lab.sh(host, &format!("{OUTRUN_SYNCHRONOUS_STANDBY} && {signal_all}=STOP patroni"))?;
    let start = Instant::now();
    let new_leader = wait_for("another leader", seconds(45), Duration::from_millis(300), || {
        let current = cluster.leader(observer)?;
        if current == leader { Err(format!("still {current}")) } else { Ok(current) }
    });
    let took = start.elapsed().as_secs_f64();
    sleep(seconds(EXTRA_FREEZE_SECONDS));
    stage.lab.sh(host, &format!("{signal_all}=CONT patroni"))?;
    let new_leader = new_leader?;
    ensure!(took <= 30.0, "{new_leader} led only after {took:.1} s");
    let resumed_at = Instant::now();
    cluster.wait_healthy(&HOSTS, seconds(120))?;
    let rejoin_seconds = resumed_at.elapsed().as_secs_f64();
    ensure!(cluster.leader(observer)? == new_leader, "{new_leader} is no longer the leader");
    for replica in HOSTS.into_iter().filter(|other| *other != leader && *other != new_leader) {
        let log = stage.lab.sh(replica, &format!("journalctl -u patroni --since @{since:.0}"))?;
        ensure!(log.contains("running pg_rewind"), "{replica} was ahead, but was not rewound: {log}");
        stage.allow_outage(replica);
    }
    stage.record_measurement("time to failover", took);
    Ok(format!(
        "{new_leader} led after {took:.1} s, {leader} followed {rejoin_seconds:.1} s after it went on"
    ))
}

/// Stalls Patroni on the primary, as a busy host would, while PostgreSQL keeps serving. The VIP
/// must survive a short stall and be released during a long one.
fn vip_survives_short_patroni_stall(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.wait_healthy(&HOSTS, seconds(90))?;
    let loses_vip = |stall: f64| -> Result<bool> {
        let signal = "systemctl kill --kill-whom=main patroni --signal";
        let changes = format!("timeout {stall} ip -o monitor address");
        let output = stage.lab.sh(&leader, &format!("{signal}=STOP; {changes}; {signal}=CONT"))?;
        cluster.wait_healthy(&HOSTS, seconds(30))?;
        Ok(output.lines().any(|line| line.starts_with("Deleted") && line.contains(VIP)))
    };
    ensure!(!loses_vip(3.3)?, "a stall of 3.3 s cost {leader} the address");
    ensure!(loses_vip(6.0)?, "{leader} kept the address though it was silent for 6 s");
    ensure!(cluster.leader(&leader)? == leader, "{leader} is no longer the leader");
    Ok(format!("{leader} kept the address through 3.3 s of silence, and gave it up within 6 s"))
}

/// Checks that `apply` refuses a switchover if only the primary has a pending restart and
/// replication to every standby is blocked.
fn switchover_needs_a_candidate(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.wait_healthy(&HOSTS, seconds(90))?;
    let preset = "preset  = \"fast\"";
    // Without timeouts, a blocked replica keeps its connection and lags.
    let timeouts = "parameters = { wal_receiver_timeout = 0, wal_sender_timeout = 0, tcp_user_timeout = 0 }";
    stage.workdir.edit(preset, &format!("{preset}\nmax_connections = 150\n{timeouts}"))?;
    stage.expect(0, &["apply", "--auto-approve", "--target", "patroni/dynamic-config"])?;
    stage.expect(0, &["apply", "--auto-approve", "--exclude", "patroni_restart:*"])?;
    let has_pending_restart = |stage: &Stage, host: &str| -> Result<bool> {
        let rows = stage.cluster()?.patronictl("node1")?;
        let row = rows.as_array().into_iter().flatten().find(|row| row["Member"] == host);
        Ok(row.is_some_and(|row| row.get("Pending restart").is_some()))
    };
    for host in HOSTS.into_iter().filter(|host| *host != leader) {
        wait_for("a pending restart", seconds(30), seconds(1), || {
            ensure!(has_pending_restart(stage, host)?, "none on {host}");
            Ok(())
        })?;
        stage
            .lab
            .sh("node1", &format!("patronictl -c /etc/patroni/config.yml restart cold {host} --force"))?;
        cluster.wait_healthy(&HOSTS, seconds(60))?;
    }
    let before = postmasters(stage)?;
    let block = format!("ip saddr {} tcp sport 5432 ip daddr != 192.168.15.1 drop", address(&leader));
    let filter = PacketFilter::between_hosts(&stage.lab, &block)?;
    let rows =
        "set synchronous_commit = local; create table drill_lag as select generate_series(1, 400000) as id";
    stage.lab.sh(&leader, &format!("runuser -u postgres -- psql -qXc \"{rows}\""))?;
    ensure_contains(&stage.expect(1, &APPLY)?, &["no replica can take over", "lags by "])?;
    stage.lab.on_all(&HOSTS, "pkill -f '^postgres: .*wal(sender|receiver)' || :")?;
    let refused = stage.expect(1, &APPLY)?;
    drop(filter);
    ensure_contains(&refused, &["no replica is streaming, so none can take over from the primary"])?;
    ensure!(postmasters(stage)? == before, "a member was restarted: {}", refused.describe());
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    ensure!(cluster.leader("node1")? == leader, "{leader} is no longer the leader");
    stage.lab.sh(&leader, "runuser -u postgres -- psql -qXc 'drop table drill_lag'")?;
    stage.expect(0, &APPLY)?;
    Ok(format!("refused after {:.0} s, no restart; done once they followed", refused.took.as_secs_f64()))
}

/// Exhausts the storage quota of one etcd member, which makes the whole etcd cluster reject writes,
/// and checks that `apply` refuses to run.
fn etcd_alarm_blocks_apply(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.move_etcd_leader(|voter| voter.host() != "node3")?;
    add_drift(stage, &["node1"])?;
    let shrink_quota = "set -e; d=/run/systemd/system/etcd-patroni@node3.service.d; mkdir -p $d; echo ETCD_QUOTA_BACKEND_BYTES=16384 >/run/drill.env; printf '[Service]\\nEnvironmentFile=/run/drill.env\\n' >$d/drill.conf; systemctl daemon-reload; systemctl restart etcd-patroni@node3";
    stage.allow_outage("node3");
    stage.lab.sh("node3", shrink_quota)?;
    // etcd rejects the write, which raises the NOSPACE alarm on all members.
    let _ = cluster.etcdctl("node3", "put /drill/large x 2>&1")?;
    wait_for("the alarm", seconds(20), Duration::from_millis(200), || {
        let alarms = cluster.etcdctl("node1", "alarm list")?;
        if alarms.contains("NOSPACE") { Ok(()) } else { Err(alarms) }
    })?;
    let refused = stage.hacluster(&APPLY);
    let restore_quota = "rm -r /run/systemd/system/etcd-patroni@node3.service.d /run/drill.env; systemctl daemon-reload; systemctl restart etcd-patroni@node3";
    stage.lab.sh("node3", restore_quota)?;
    cluster.etcdctl("node1", "alarm disarm")?;
    let refused = refused?;
    ensure!(refused.status == 1, "{}", refused.describe());
    ensure_contains(&refused, &["NOSPACE", "alarm disarm"])?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    ensure!(drifted_hosts(stage)? == ["node1"], "something was changed: {}", refused.describe());
    Ok("exit 1, alarm named with compact, defrag and disarm, nothing changed".to_owned())
}
