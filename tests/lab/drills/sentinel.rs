//! Drills for Redis failover with Sentinel.
//!
//! When the primary's host fails, a replica must be promoted. Clients that query Sentinel must
//! resume writing, and acknowledged writes must survive.
//!
//! `client` is a Sentinel-aware client, and `writer` runs it in the background for other drills.
//! `cut_off` measures the writes that a partitioned primary loses. `start_guard` checks that a host
//! with empty or corrupt data never overwrites the other copies.

mod client;
mod cut_off;
pub(super) mod start_guard;
pub(super) mod writer;

use std::time::Duration;

use client::SentinelClient;

use super::destroyed::{decrypt_dump, dump_recipient};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "sentinel",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "writes resume within 10 s of a power cut; no loss then or on reconfiguring a cache; an isolated primary loses at most 4 s; a new host joins",
    run: check_failover,
}];

/// The longest acceptable downtime during a Sentinel failover.
const MAX_DOWNTIME: Duration = Duration::from_secs(10);

/// The longest period of unreplicated writes that may be lost, as documented in `docs/guides/redis.md`.
const MAX_LOSS_WINDOW: Duration = Duration::from_secs(4);

const CACHE: &str = "persistence = \"cache\"";
const APPLY: [&str; 2] = ["apply", "--auto-approve"];

/// Prefixes `script` with a shell function `redis` that queries the local Redis with full
/// privileges.
pub(super) fn redis_script(script: &str) -> String {
    format!(
        "export DRILL_CLIENT=1 REDISCLI_AUTH=$(sed -n 's/^masterauth //p' /etc/redis/redis.conf)
        redis() {{ redis-cli --user hacluster --no-auth-warning --tls --cacert /etc/hacluster/pki/ca.crt \"$@\"; }}
        {script}"
    )
}

/// Replaces the single Redis with one on each of the three nodes, managed by Sentinel.
pub fn enable_sentinel(stage: &mut Stage) -> Result {
    let settings = "[redis]\nhosts = [\"node1\", \"node2\", \"node3\"]\npersistence = \"1s\"";
    stage.workdir.edit("[redis]\nhosts       = [\"node1\"]\npersistence = \"cache\"", settings)?;
    stage.workdir.edit("[sentinel]\nenabled = false", "[sentinel]")?;
    stage.expect(0, &APPLY).map(drop)
}

fn check_failover(stage: &mut Stage) -> Result<String> {
    let dumps = format!("[dumps]\nhosts = [\"node1\"]\nrecipients = [\"{}\"]", dump_recipient(stage)?);
    stage.workdir.edit("[dumps]\nenabled    = false\nrecipients = []", &dumps)?;
    enable_sentinel(stage)?;
    stage.expect_converged()?;
    let mut client = SentinelClient::new(stage)?;
    client.write_for(seconds(2))?;
    check_dump(stage)?;
    replace_deleted_dumps(stage)?;

    let victim = client.primary_host()?;
    let status = stage.hacluster(&["status"])?;
    ensure!(status.stdout.contains(&format!("Redis primary   {victim}\n")), "{}", status.describe());
    stage.lab.control(&["kill", victim])?;
    let gap = client.write_for(seconds(12))?;
    ensure!(gap < MAX_DOWNTIME, "no write for {:.1} s", gap.as_secs_f64());
    client.ensure_no_writes_lost()?;
    stage.record_measurement("write downtime", gap.as_secs_f64());
    stage.lab.control(&["boot", victim])?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    wait_for("a plan without changes", seconds(60), seconds(3), || stage.expect_converged())?;

    // The first edit turns persistence off, so during the second edit no host has the Redis data on disk.
    let persistent_gap = apply_edit_under_load(stage, &mut client, "persistence = \"1s\"", CACHE)?;
    let cache_gap =
        apply_edit_under_load(stage, &mut client, CACHE, &format!("{CACHE}\nmaxmemory = \"128mb\""))?;
    check_rolling_restarts(stage)?;
    let written = client.written;
    let lost = cut_off::partition_primary(stage, &mut client)?;
    rebuild_replica_host(stage, &client)?;
    Ok(format!(
        "{:.1} s after a power cut, {persistent_gap:.1} and {cache_gap:.1} s at new settings, 0 of {written} lost; {lost}",
        gap.as_secs_f64()
    ))
}

/// Checks that the Sentinels restart one at a time, also for a new port or password.
fn check_rolling_restarts(stage: &mut Stage) -> Result {
    stage.workdir.edit("[sentinel]", "[sentinel]\nport = 26380")?;
    stage.expect(0, &APPLY)?;
    let times = "systemctl show -P ActiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic redis-sentinel | sort -n";
    let parse = |text: &String| text.lines().flat_map(str::parse).collect::<Vec<u64>>();
    let mut outages: Vec<_> = stage.lab.on_all(&NODES, times)?.iter().map(parse).collect();
    outages.sort();
    ensure!(outages.concat().len() == 6 && outages.concat().is_sorted(), "the restarts overlap: {outages:?}");
    stage.workdir.edit("\nport = 26380", "")?;
    stage.expect(0, &APPLY)?;
    stage.expect(0, &["secrets", "rotate", "redis-admin"])?;
    stage.expect(0, &APPLY)?;
    wait_for("three healthy Sentinels", seconds(60), seconds(2), || {
        let status = stage.expect(0, &["status"])?.stdout;
        ensure!(status.contains("sentinel: 3 of 3 members healthy"), "{status}");
        Ok(())
    })
}

/// Applies an inventory edit under write load and returns the longest downtime in seconds.
fn apply_edit_under_load(
    stage: &mut Stage,
    client: &mut SentinelClient,
    from: &str,
    to: &str,
) -> Result<f64> {
    stage.workdir.edit(from, to)?;
    // Turning persistence off abandons the AOF.
    let apply = ["apply", "--auto-approve", "--allow-destroy"];
    let gap = std::thread::scope(|scope| {
        let applied = scope.spawn(|| stage.workdir.hacluster(&stage.lab, seconds(180), &apply).run());
        let mut gap = client.write_for(seconds(1))?;
        while !applied.is_finished() {
            gap = gap.max(client.write_for(seconds(1))?);
        }
        applied.join().map_err(|_| "apply panicked".to_owned())??.ok()?;
        Ok::<_, String>(gap)
    })?;
    client.ensure_no_writes_lost()?;
    stage.expect_converged()?;
    Ok(gap.as_secs_f64())
}

/// Checks that another Redis server can load the newest dump.
fn check_dump(stage: &Stage) -> Result {
    stage.lab.sh("node1", "systemctl start dump-databases")?;
    let file = stage.lab.sh("node1", "ls /srv/dumps | grep '^redis[.]20' | tail -n 1")?;
    let dump = decrypt_dump(stage, file.trim())?;
    let script = format!(
        "cd $(mktemp -d) && echo '{dump}' | base64 -d >dump.rdb
        redis-server --port 0 --unixsocket $PWD/socket --daemonize yes >/dev/null
        sleep 1
        redis-cli -s $PWD/socket get key1
        redis-cli -s $PWD/socket shutdown nosave"
    );
    let value = stage.lab.sh("node1", &script)?;
    ensure!(value.trim() == "1", "the file has {value:?}");
    Ok(())
}

/// Checks that `apply` takes a new dump after all dumps were deleted.
fn replace_deleted_dumps(stage: &mut Stage) -> Result {
    stage.lab.sh("node1", "find /srv/dumps -name '*.age' ! -name 'cluster.*' -delete")?;
    stage.expect(2, &["plan", "--detailed-exitcode"])?;
    stage.expect(0, &APPLY)?;
    wait_for("a new dump", seconds(60), seconds(1), || stage.lab.sh("node1", "ls /srv/dumps/redis.*.age"))?;
    stage.expect_converged().map(drop)
}

/// Rebuilds a replica's host from an empty disk, and checks that each Sentinel then knows exactly
/// two replicas and two other Sentinels.
fn rebuild_replica_host(stage: &mut Stage, client: &SentinelClient) -> Result {
    let (leader, cluster) = (client.primary_host()?, stage.cluster()?);
    let host = if leader == "node3" { "node2" } else { "node3" };
    stage.allow_outage(host);
    stage.lab.control(&["reset", host])?;
    wait_for("a leader of PostgreSQL elsewhere", seconds(60), seconds(1), || {
        ensure!(cluster.leader("node1")? != host, "still {host}");
        Ok(())
    })?;
    stage.expect(0, &APPLY)?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    let query = redis_script(
        "redis -p 26379 sentinel ckquorum cold
        redis -p 26379 sentinel master cold | grep -A 1 -x -e num-slaves -e num-other-sentinels | grep -v -e --",
    );
    let expected = "OK 3 usable Sentinels. Quorum and failover authorization can be reached
num-slaves\n2\nnum-other-sentinels\n2";
    wait_for("three that know each other", seconds(30), seconds(1), || {
        let outputs = stage.lab.on_all(&NODES, &query)?;
        ensure!(outputs.iter().all(|output| output.trim() == expected), "{outputs:?}");
        Ok(())
    })?;
    stage.expect_converged().map(drop)
}
