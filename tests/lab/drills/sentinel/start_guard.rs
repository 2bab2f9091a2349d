//! Drills for the Redis start guard: an empty or corrupt host never replaces the data.

use super::{APPLY, CACHE, redis_script};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Sentinel,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill(
        "redis-empty-primary",
        "a primary that returns empty copies the keys from a replica",
        empty_primary,
    ),
    drill("redis-rebuilt-hosts", "rebuilt hosts copy the keys from the surviving replica", rebuilt_hosts),
    drill("redis-corrupt-aof", "a corrupt AOF is replaced only if a primary has the keys", corrupt_aof),
];

const AOF: &str = "/var/lib/redis/appendonlydir";
const CRASH: &str = "systemctl kill -s KILL redis-server";
const CORRUPT: &str =
    "for file in /var/lib/redis/appendonlydir/*.incr.aof; do head -c 512 /dev/zero >>$file; done";

/// Waits for one primary and two synchronized replicas with `keys` keys each; returns the primary.
fn wait_for_keys(stage: &Stage, keys: usize) -> Result<&'static str> {
    let query = redis_script("redis dbsize; redis info replication | grep -e ^role -e ^master_link_status");
    wait_for("the keys on all hosts", seconds(120), seconds(1), || {
        let states = stage.lab.on_all(&NODES, &query)?;
        let replicas = states.iter().filter(|state| state.contains("status:up")).count();
        let has_keys = states.iter().all(|state| state.starts_with(&format!("{keys}\n")));
        ensure!(replicas == 2 && has_keys, "{states:?}");
        let primary = NODES.into_iter().zip(&states).find(|(_, state)| state.contains("role:master"));
        primary.map(|(host, _)| host).ok_or_else(|| format!("no primary: {states:?}"))
    })
}

/// Writes three keys, and waits until every Sentinel knows both replicas; returns the primary.
fn write_keys(stage: &Stage) -> Result<&'static str> {
    let primary = wait_for_keys(stage, 0)?;
    wait_for("a write", seconds(30), seconds(1), || {
        stage.lab.sh(primary, &redis_script("redis mset a 1 b 2 c 3 | grep -x OK"))
    })?;
    wait_for("Sentinels that know the replicas", seconds(60), seconds(1), || {
        stage.lab.on_all(&NODES, "test $(grep -c '^sentinel known-replica' /var/lib/redis/sentinel.conf) = 2")
    })?;
    wait_for_keys(stage, 3)
}

fn others(host: &str) -> Vec<&'static str> {
    NODES.into_iter().filter(|other| *other != host).collect()
}

fn wait_for_log(stage: &Stage, host: &str, text: &str) -> Result {
    let search = format!("journalctl -b -u redis-server | grep -q '{text}'");
    wait_for(text, seconds(60), seconds(1), || stage.lab.sh(host, &search)).map(drop)
}

fn power_cut(stage: &Stage) -> Result {
    stage.lab.on_all(&NODES, "sync")?;
    stage.lab.control(&["kill"])?;
    stage.lab.control(&["boot"]).map(drop)
}

fn empty_primary(stage: &mut Stage) -> Result<String> {
    // A Redis that has never stored keys must start after a power cut without waiting for data.
    power_cut(stage)?;
    let first = write_keys(stage)?;
    stage.lab.sh(first, &format!("rm -r {AOF}; {CRASH}"))?;
    let second = wait_for_keys(stage, 3)?;
    ensure!(second != first, "{first} is still the primary");

    // After a power cut, the empty primary boots before the hosts that have the keys.
    stage.lab.sh(second, &format!("rm -r {AOF}; sync"))?;
    stage.lab.control(&["kill"])?;
    stage.lab.control(&["boot", second])?;
    wait_for_log(stage, second, "may have data but do not respond")?;
    stage.lab.control(&[&["boot", "nas"][..], &others(second)].concat())?;
    wait_for_keys(stage, 3)?;

    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    stage.workdir.edit("persistence = \"1s\"", CACHE)?;
    stage.expect(0, &["apply", "--auto-approve", "--allow-destroy"])?;
    stage.lab.sh(wait_for_keys(stage, 3)?, CRASH)?;
    wait_for_keys(stage, 3)?;
    power_cut(stage)?;
    write_keys(stage)?;
    Ok("the keys survived lost files, a power cut and a crash of a cache; an empty cache starts".to_owned())
}

/// A script that erases the host's Redis and Sentinel state, as a reinstallation would.
const ERASE: &str = "systemctl kill -s STOP redis-server redis-sentinel
find /var/lib/redis -mindepth 1 -delete
systemctl stop --no-block redis-server redis-sentinel
while systemctl list-jobs | grep -q redis; do systemctl kill -s KILL redis-server redis-sentinel || :; sleep 0.2; done";

fn rebuilt_hosts(stage: &mut Stage) -> Result<String> {
    // Erase two of the three hosts. The empty node1 is configured as the primary and the surviving Sentinel
    // cannot fail over alone, but the data on node3 must still win.
    ensure!(write_keys(stage)? == "node1", "node1 is not the first primary");
    stage.lab.on_all(&["node1", "node2"], ERASE)?;
    stage.expect(0, &APPLY)?;
    ensure!(wait_for_keys(stage, 3)? == "node3", "the surviving replica was not promoted");

    // The primary is forced to start empty while the replicas are stopped.
    stage.lab.on_all(&NODES, "systemctl stop redis-sentinel")?;
    stage.lab.on_all(&others("node3"), "systemctl stop redis-server")?;
    stage.lab.sh("node3", &format!("systemctl stop redis-server; rm -r {AOF}"))?;
    stage.lab.sh("node3", "touch /run/redis-skip-guard\nsystemctl restart redis-server")?;
    stage.lab.sh("node1", "systemctl start --no-block redis-server")?;
    wait_for_log(stage, "node1", "started empty")?;
    // Recover Redis with the documented procedure.
    stage.lab.sh("node3", "systemctl stop redis-server")?;
    stage.lab.sh("node1", "systemctl start redis-server redis-sentinel")?;
    stage.lab.sh("node3", "systemctl start redis-server")?;
    stage.expect(0, &APPLY)?;
    wait_for_keys(stage, 3)?;
    stage.expect_converged()?;
    Ok("the keys survived two rebuilt hosts, and a primary that was forced to start empty".to_owned())
}

fn corrupt_aof(stage: &mut Stage) -> Result<String> {
    let replica = others(write_keys(stage)?)[0];
    stage.lab.sh(replica, &format!("{CORRUPT}; {CRASH}"))?;
    wait_for_keys(stage, 3)?;
    stage.lab.sh(replica, &format!("grep -qai mset {AOF}.corrupt-*/*.incr.aof"))?;

    // If the append-only file is corrupt on every host, no host moves its file aside until one copy
    // has been repaired.
    stage.lab.on_all(&NODES, &format!("rm -rf {AOF}.corrupt-*; {CORRUPT}"))?;
    power_cut(stage)?;
    for host in NODES {
        wait_for_log(stage, host, "the AOF is corrupt")?;
        stage.lab.sh(host, &format!("test -d {AOF} && ! ls -d {AOF}.corrupt-*"))?;
    }
    let repair = format!("echo y | redis-check-aof --fix {AOF}/appendonly.aof.manifest");
    stage.lab.sh(replica, &format!("{repair} && systemctl restart redis-server"))?;
    ensure!(wait_for_keys(stage, 3)? == replica, "the repaired host was not promoted");

    // An append-only file that ends in an incomplete command is not corrupt, because Redis drops that
    // command at startup.
    let truncated = format!("for file in {AOF}/*.incr.aof; do printf '*3\\r\\n$3\\r\\nse' >>$file; done");
    stage.lab.on_all(&NODES, &format!("rm -rf {AOF}.corrupt-*; {truncated}"))?;
    power_cut(stage)?;
    wait_for_keys(stage, 3)?;
    stage.lab.on_all(&NODES, &format!("! ls -d {AOF}.corrupt-*"))?;
    Ok("a replica resynchronized; three corrupt copies were kept; truncated copies loaded".to_owned())
}
