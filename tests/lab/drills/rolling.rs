//! Drills for rolling restarts under write load, and journal helpers for other drills.
//!
//! Members must restart one at a time. The leader goes last, after it has handed over, unless a
//! lowered setting requires an in-place restart. The plan must announce the order.

use crate::cluster::{ClusterClient, VOTERS, parse_json};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, VIP, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "rolling-restart-for-setting",
        cases: &["F65"],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: true,
        expected: "2 x <= 5 s, none lost, in order",
        run: |stage| stage.as_second_operator(restart_parameter),
    },
    Drill {
        name: "rolling-etcd",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "<= 5 s, one voter down, leader last",
        run: |stage| stage.as_second_operator(rolling_etcd),
    },
];

/// The longest acceptable downtime, in seconds.
pub(super) const MAX_DOWNTIME_SECS: f64 = 5.0;

/// Applies under write load. Returns the longest downtime and the run's steps in the order in which
/// they started.
pub(super) fn apply_under_load(stage: &mut Stage) -> Result<(f64, Vec<String>)> {
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    let steps = apply_and_list_steps(stage)?;
    inserter.wait_acks(unix_time(), 10, seconds(20))?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(unix_time());
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    let gap = log.longest_gap(started_at)?;
    ensure!(gap <= MAX_DOWNTIME_SECS, "writes were down for {gap:.1} s, more than {MAX_DOWNTIME_SECS} s");
    Ok((gap, steps))
}

/// Applies and waits for a healthy cluster. Returns the run's steps in the order in which they
/// started.
fn apply_and_list_steps(stage: &mut Stage) -> Result<Vec<String>> {
    stage.apply()?;
    let steps = started_steps(stage)?;
    stage.expect_converged()?;
    Ok(steps)
}

/// Returns the text of the newest run's journal.
pub(super) fn newest_journal(stage: &Stage) -> Result<String> {
    let runs = stage.workdir.journal_dir()?;
    let files = std::fs::read_dir(&runs).map_err(|e| format!("{}: {e}", runs.display()))?;
    read(&files.flatten().map(|file| file.path()).max().ok_or("no journal")?)
}

/// Returns the ids of the steps that the newest run started, in order.
pub(super) fn started_steps(stage: &Stage) -> Result<Vec<String>> {
    let mut steps = Vec::new();
    for line in newest_journal(stage)?.lines() {
        let record = parse_json(line)?;
        let names = record["steps"].as_array().into_iter().flatten().filter_map(|s| s.as_str());
        steps.extend(names.map(str::to_owned));
    }
    Ok(steps)
}

/// Extracts the PostgreSQL restarts and switchovers from step ids. A restart is returned as its
/// host, and a switchover as `old>new`.
pub(super) fn restart_order(steps: &[String]) -> Vec<String> {
    let label = |step: &String| match step.split_once("/patroni_restart:") {
        Some((host, _)) => Some(host.to_owned()),
        None => step.strip_prefix("cluster/switchover:").map(|moved| moved.replace(" to ", ">")),
    };
    steps.iter().filter_map(label).collect()
}

/// Checks the effective `max_connections` and `shared_buffers` on every host against `values`.
fn ensure_effective_settings(stage: &Stage, values: &str) -> Result {
    let show = "runuser -u postgres -- psql -Atqc 'show max_connections' -c 'show shared_buffers'";
    let outputs = stage.lab.on_all(&HOSTS, show)?;
    ensure!(outputs.iter().all(|s| s.trim() == values), "on {HOSTS:?}: {outputs:?} instead of {values}");
    Ok(())
}

pub(super) fn standbys(leader: &str) -> Vec<&'static str> {
    let mut standbys: Vec<&str> = HOSTS.into_iter().filter(|host| *host != leader).collect();
    standbys.sort_unstable();
    standbys
}

pub(super) fn sorted(hosts: &[String]) -> Vec<&str> {
    let mut hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
    hosts.sort_unstable();
    hosts
}

fn restart_parameter(stage: &mut Stage) -> Result<String> {
    stage.limit_downtime(MAX_DOWNTIME_SECS);
    let (old, new) = raise_settings(stage)?;
    lower_settings(stage, &new)?;
    revert_manual_change(stage)?;
    Ok(format!("raised ({old} to {new}), lowered, manual change reverted"))
}

/// Raises two settings: the replicas restart first, and a switchover then restarts the old primary.
/// Returns the old and the new primary.
fn raise_settings(stage: &mut Stage) -> Result<(String, String)> {
    let leader = stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let preset = "preset  = \"fast\"";
    stage.workdir.edit(
        preset,
        &format!("{preset}\nmax_connections = 150\nparameters = {{ shared_buffers = \"160MB\" }}"),
    )?;
    let plan = stage.expect(2, &["plan", "--detailed-exitcode"])?.stdout;
    let expected = [
        "restarts for max_connections 100 -> 150, shared_buffers (default) -> 160MB".to_owned(),
        format!("then a switchover from {leader} to "),
        format!("{VIP} moves from {leader} to "),
        "streaming replicas: 3 before, 2 during".to_owned(),
    ];
    for sentence in &expected {
        ensure!(plan.contains(sentence), "the plan does not contain '{sentence}':\n{plan}");
    }
    let steps = apply_and_list_steps(stage)?;
    let order = restart_order(&steps);
    let new = stage.cluster()?.leader("node1")?;
    let is_ordered = order.len() == 4 && order[3] == format!("{leader}>{new}");
    ensure!(is_ordered && sorted(&order[..3]) == standbys(&leader), "restarted in this order: {order:?}");
    ensure!(new != "nas" && new != leader, "{new} is the leader");
    ensure_effective_settings(stage, "150\n160MB")?;
    Ok((leader, new))
}

/// Removes both settings from the inventory, which lowers them to their defaults. The replicas
/// restart, then the primary in place, and then the replicas again to adopt its lower limit.
fn lower_settings(stage: &mut Stage, leader: &str) -> Result {
    stage.workdir.edit("\nmax_connections = 150\nparameters = { shared_buffers = \"160MB\" }", "")?;
    let plan = stage.expect(2, &["plan", "--detailed-exitcode"])?.stdout;
    let expected = format!("then the primary {leader}, in place");
    ensure!(plan.contains(&expected), "the plan does not contain '{expected}':\n{plan}");
    let steps = apply_and_list_steps(stage)?;
    let order = restart_order(&steps);
    let is_ordered = order.len() == 7 && order[3] == leader && sorted(&order[..3]) == standbys(leader);
    ensure!(is_ordered && sorted(&order[4..]) == standbys(leader), "restarted in this order: {order:?}");
    ensure!(stage.cluster()?.leader("node1")? == leader, "{leader} is no longer the leader");
    ensure_effective_settings(stage, "100\n128MB")
}

/// Checks that a manual change to Patroni's configuration that is still pending a restart is
/// reverted without any restart.
fn revert_manual_change(stage: &mut Stage) -> Result {
    let edit = "patronictl -c /etc/patroni/config.yml edit-config -q --force -p max_prepared_transactions=5";
    stage.lab.sh("node1", edit)?;
    wait_for("a pending restart", seconds(30), seconds(1), || {
        let output = stage.hacluster(&["drift-check"])?;
        ensure!(output.status == 2, "{}", output.describe());
        for expected in [
            "max_prepared_transactions is 5, which hacluster did not set",
            "on nas, node1, node2, node3: pending restart",
        ] {
            ensure!(
                output.stdout.contains(expected),
                "drift-check does not contain '{expected}':\n{}",
                output.stdout
            );
        }
        Ok(())
    })?;
    let plan = stage.expect(2, &["plan", "--detailed-exitcode"])?.stdout;
    ensure!(!plan.contains("will restart"), "what still runs as configured would restart:\n{plan}");
    stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(restart_order(&started_steps(stage)?).is_empty(), "something was restarted");
    stage.expect_converged()?;
    Ok(())
}

/// The endpoints of the etcd members, each as the last octet of its address and its port.
pub(super) const ETCD_ENDPOINTS: &str = "101/2479 102/2479 103/2479 50/2479 50/2489";
/// The endpoints of the PostgreSQL members, in the same form as `ETCD_ENDPOINTS`.
pub(super) const POSTGRES_ENDPOINTS: &str = "101/5432 102/5432 103/5432 50/5432";

/// A script that polls the endpoints in `$2` until the file `$1` exists, and prints how many refuse
/// the connection. A timeout does not count, because a busy machine responds late.
const POLL_ENDPOINTS: &str = "while [ ! -e \"$1\" ]; do shut=0; for at in $2; do \
                     timeout 0.5 bash -c \"</dev/tcp/192.168.15.$at\" 2>/dev/null; [ $? -eq 1 ] && shut=$((shut + 1)); done; \
                     echo $shut; sleep 0.1; done";

/// Runs `work` while polling each group of endpoints. Returns its result and the number of polls.
///
/// Fails unless the largest number of members that were down at once is exactly one in each group.
pub(super) fn monitor_members_during<T>(
    stage: &mut Stage,
    endpoint_groups: &[&str],
    work: impl FnOnce(&mut Stage) -> Result<T>,
) -> Result<(T, usize)> {
    let stop = "/run/drill-watched";
    let watch = |ports: &&str| {
        let args = ["enter", "node1", "bash", "-c", POLL_ENDPOINTS, "watch", stop, ports];
        stage.lab.command(seconds(400), &args).start()
    };
    let watches: Vec<_> = endpoint_groups.iter().map(watch).collect::<Result<_>>()?;
    let result = work(stage);
    stage.lab.sh("node1", &format!("touch {stop}"))?;
    let mut polls = 0;
    for (ports, watch) in endpoint_groups.iter().zip(watches) {
        let down_counts: Vec<usize> = watch.wait()?.stdout.lines().filter_map(|l| l.parse().ok()).collect();
        let max_down = down_counts.iter().max().copied().unwrap_or(0);
        ensure!(max_down == 1, "{max_down} of {ports} were down at once, in {} looks", down_counts.len());
        polls += down_counts.len();
    }
    stage.lab.sh("node1", &format!("rm {stop}"))?;
    Ok((result?, polls))
}

fn rolling_etcd(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let leader = cluster.move_etcd_leader(|voter| voter.host() == "node2")?;
    stage.workdir.edit("client_port = 2479", "client_port = 2479\nelection_timeout = 1500")?;
    let plan = stage.expect(2, &["plan", "--detailed-exitcode"])?.stdout;
    for sentence in ["member failures tolerated: 2 before, 1 during", "node2 last, after a move-leader to "] {
        ensure!(plan.contains(sentence), "the plan does not contain '{sentence}':\n{plan}");
    }
    let ((gap, steps), polls) = monitor_members_during(stage, &[ETCD_ENDPOINTS], apply_under_load)?;
    ensure_etcd_restart_order(&steps, &leader)?;
    ensure_timeouts(stage, &cluster)?;
    Ok(format!("gap {gap:.1} s, at most 1 of {} voters down in {polls} looks", VOTERS.len()))
}

/// Checks that each etcd member restarted once, and that the leader went last, right after a
/// `move-leader`.
pub(super) fn ensure_etcd_restart_order(steps: &[String], leader: &str) -> Result {
    let label = |step: &String| match step.split_once("/unit:etcd-patroni@") {
        Some((_, unit)) => unit.strip_suffix(".service").map(str::to_owned),
        None => step.starts_with("cluster/move-leader:").then(|| "move-leader".to_owned()),
    };
    let order: Vec<String> = steps.iter().filter_map(label).collect();
    let is_ordered = order.len() == VOTERS.len() + 1 && order[4] == "move-leader" && order[5] == leader;
    let mut members: Vec<&String> = order.iter().filter(|o| *o != "move-leader").collect();
    members.sort();
    ensure!(is_ordered && members == VOTERS, "restarted in this order: {order:?}");
    Ok(())
}

fn ensure_timeouts(stage: &Stage, cluster: &ClusterClient) -> Result {
    let (healthy, _) = cluster.etcd_health("node1")?;
    ensure!(healthy == VOTERS, "healthy: {healthy:?}");
    let count = "for p in $(pgrep -x etcd); do tr '\\0' '\\n' <\"/proc/$p/environ\"; done | grep -c ELECTION_TIMEOUT=1500";
    let outputs = stage.lab.on_all(&HOSTS, count)?;
    let running: usize = outputs.iter().filter_map(|s| s.trim().parse::<usize>().ok()).sum();
    ensure!(running == VOTERS.len(), "{running} members run with the new timeout");
    Ok(())
}
