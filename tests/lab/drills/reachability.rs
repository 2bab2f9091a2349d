//! Tests that `status` and `drift-check` name a firewall that hacluster does not manage, and that
//! `status --watch` follows the loss of a node.

use serde_json::{Value, json};

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "foreign-firewall",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "ufw and nftables are named; degraded, down, and healthy again",
    run,
}];

const BLOCK_VIP: &str = "nft add table inet office
nft add chain inet office input '{ type filter hook input priority 10; }'
nft add rule inet office input iif != lo ip daddr 192.168.15.200 tcp dport 5432 reject";

const BLOCK_DNS: &str = "nft add table inet office
nft add chain inet office input '{ type filter hook input priority 10; }'
nft add rule inet office input iif != lo udp dport 53 drop";

fn run(stage: &mut Stage) -> Result<String> {
    let primary = stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    let replica = if primary == "node3" { "node2" } else { "node3" };
    let healthy = expect_state(stage, 0, "healthy")?;
    let endpoints = healthy["endpoints"].as_array().ok_or("no endpoints")?;
    let has_vip = endpoints.iter().any(|endpoint| endpoint["vip"] == "database");
    ensure!(has_vip && endpoints.iter().all(|endpoint| endpoint["reachable"] == true), "{healthy}");

    stage.lab.sh(replica, "DEBIAN_FRONTEND=noninteractive apt-get install -qy ufw")?;
    stage.lab.sh(replica, "ufw logging off && ufw allow 22/tcp && ufw --force enable")?;
    expect_problem(stage, &format!("blocked by ufw on {replica}"))?;
    expect_state(stage, 2, "degraded")?;
    stage.lab.sh(replica, "ufw disable")?;
    wait_for("a healthy cluster without ufw", seconds(60), seconds(2), || expect_state(stage, 0, "healthy"))?;

    stage.lab.sh(&primary, BLOCK_VIP)?;
    expect_problem(
        stage,
        "VIP 192.168.15.200 on port 5432 (postgres): blocked by nftables chain `inet office input`",
    )?;
    let down = expect_state(stage, 2, "down")?;
    ensure!(down["outages"] == json!(["postgres"]), "{down}");
    stage.lab.sh(&primary, "nft delete table inet office")?;

    stage.lab.sh("node2", BLOCK_DNS)?;
    expect_problem(stage, "node2 on port 53/udp (dns): blocked by nftables chain `inet office input`")?;
    stage.lab.sh("node2", "nft delete table inet office")?;

    check_watch(stage, replica)?;
    Ok(format!("{} ports reachable; ufw and nftables named; the watch followed a power cut", endpoints.len()))
}

/// Runs `status`, checks its exit code and state, and returns its JSON record.
fn expect_state(stage: &mut Stage, exit: i32, expected: &str) -> Result<Value> {
    let output = stage.expect(exit, &["status", "--json"])?;
    let record = last_status(&output.stdout).filter(|record| record["state"] == expected);
    record.ok_or_else(|| format!("the state is not {expected}: {}", output.describe()))
}

fn last_status(lines: &str) -> Option<Value> {
    let mut records = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    records.rfind(|record| record["type"] == "status")
}

fn expect_problem(stage: &mut Stage, problem: &str) -> Result {
    for command in ["status", "drift-check"] {
        let output = stage.expect(2, &[command])?;
        ensure!(output.stdout.contains(problem), "{problem:?} is missing: {}", output.describe());
    }
    Ok(())
}

/// Checks that one `status --watch` reports a lost node without blaming its ports, and then its return.
fn check_watch(stage: &Stage, replica: &str) -> Result {
    let log = stage.workdir.write("watch.jsonl", "")?;
    let script = format!("exec hacluster status --watch 1 --json >'{}'", log.display());
    let watch = stage.workdir.shell(&stage.lab, seconds(200), &script)?.start()?;
    let wait_until = |expected: &str, unreachable: usize| {
        wait_for("the watch to report the state", seconds(90), seconds(1), || {
            let record = last_status(&read(&log)?).ok_or("no report yet")?;
            let count = record["unreachable"].as_array().map(Vec::len);
            ensure!(record["state"] == expected && count == Some(unreachable), "not {expected}: {record}");
            Ok(record)
        })
    };
    wait_until("healthy", 0)?;
    stage.lab.control(&["kill", replica])?;
    let degraded = wait_until("degraded", 1)?;
    let mut endpoints = degraded["endpoints"].as_array().into_iter().flatten();
    ensure!(endpoints.all(|endpoint| endpoint["reachable"] == true), "{degraded}");
    stage.lab.control(&["boot", replica])?;
    wait_until("healthy", 0)?;
    watch.terminate().map(drop)
}
