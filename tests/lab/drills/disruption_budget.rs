//! Tests that the database and Kubernetes share one disruption budget on the same hosts: a K3s
//! server that fails during a run holds back the PostgreSQL restarts.

use crate::command::{POLL_INTERVAL, Result, RunningCommand, ensure, wait_for};
use crate::fixture::StartState;
use crate::kubernetes;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

use super::rolling::{newest_journal, restart_order, started_steps};

pub const DRILLS: &[Drill] = &[Drill {
    name: "shared-disruption-budget",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "PostgreSQL does not restart while a failed K3s server is down",
    run: |stage| stage.as_second_operator(k3s_failure_pauses_restarts),
}];

fn k3s_failure_pauses_restarts(stage: &mut Stage) -> Result<String> {
    let servers = kubernetes::mock_servers(stage)?;
    kubernetes::write_playbook(stage, &servers, &[])?;
    let k3s = format!("[k3s]\nversion = \"{}\"\ndisable = [\"servicelb\", \"traefik\"]", servers[0].version);
    stage.workdir.edit("[k3s]\nenabled = false", &k3s)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;

    let preset = "preset  = \"fast\"";
    stage.workdir.edit(preset, &format!("{preset}\nmax_connections = 150"))?;
    let stopped = stops_while_k3s_is_down(stage)?;
    stage.workdir.edit("max_connections = 150", "max_connections = 160")?;
    continues_when_k3s_returns(stage)?;
    Ok(format!("{stopped}; a run that waited continued"))
}

/// Starts a rolling restart, and returns it with a node whose PostgreSQL has already restarted.
fn start_rolling_restart(stage: &Stage) -> Result<(RunningCommand, String)> {
    let earlier = newest_journal(stage)?;
    let apply = stage.workdir.hacluster(&stage.lab, seconds(300), &["apply", "--auto-approve"]).start()?;
    // The run first reloads every member and tries the new setting, which this drill does not time.
    wait_for("the start of the rolling restart", seconds(300), POLL_INTERVAL, || {
        ensure!(newest_journal(stage)? != earlier, "the run has no journal yet");
        let steps = started_steps(stage)?;
        ensure!(!restart_order(&steps).is_empty(), "the last step is {:?}", steps.last());
        Ok(())
    })?;
    let first = wait_for("a member restarted", seconds(60), POLL_INTERVAL, || restarted_hosts(stage, 1))?;
    Ok((apply, first.into_iter().find(|host| host != "nas").unwrap_or_else(|| "node1".to_owned())))
}

/// Closes the port at which hacluster probes the API. The server's own components use another address.
const CLOSE_API: &str = "nft 'table inet drill { chain input { type filter hook input priority -10;
    ip daddr 127.0.0.1 tcp dport 6443 reject with tcp reset; }; }'";

/// K3s keeps running, because it can take longer to start than the run waits. A frozen server would restart too, after
/// its controllers have lost their leases.
fn continues_when_k3s_returns(stage: &mut Stage) -> Result {
    let (apply, host) = start_rolling_restart(stage)?;
    stage.lab.sh(&host, CLOSE_API)?;
    let before = restarted_hosts(stage, 1)?;
    std::thread::sleep(seconds(15));
    let after = restarted_hosts(stage, 1)?;
    stage.lab.sh(&host, "nft delete table inet drill")?;
    apply.wait()?.ok()?;
    ensure!(
        after.len() <= before.len() + 1 && after.len() < 4,
        "{after:?} restarted without K3s, {before:?} before"
    );
    stage.expect_converged().map(drop)
}

fn stops_while_k3s_is_down(stage: &mut Stage) -> Result<String> {
    let (apply, stopped_host) = start_rolling_restart(stage)?;
    let stopped_host = stopped_host.as_str();
    stage.lab.sh(stopped_host, "systemctl stop k3s")?;
    let before = restarted_hosts(stage, 1)?;
    let output = apply.wait()?;
    ensure!(output.status == 1, "the run did not stop: {}", output.describe());
    let after = restarted_hosts(stage, 1)?;
    // Allow one more PostgreSQL restart, which may already have been in progress when K3s was stopped.
    ensure!(
        after.len() <= before.len() + 1,
        "{after:?} restarted without K3s on {stopped_host}, {before:?} before"
    );
    ensure!(after.len() < 4, "all had restarted before K3s was down: {after:?}");
    ensure!(
        output.combined().contains("became unhealthy during this run"),
        "no reason is given: {}",
        output.describe()
    );
    stage.lab.sh(stopped_host, "systemctl start k3s")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    Ok(format!("{} of 4 restarted, and the rest only after K3s on {stopped_host} was back", after.len()))
}

/// Returns the hosts on which the current run has restarted PostgreSQL. Fails if there are fewer
/// than `min_count`.
fn restarted_hosts(stage: &Stage, min_count: usize) -> Result<Vec<String>> {
    let journal = newest_journal(stage)?;
    let ended = journal
        .lines()
        .filter(|line| line.contains(r#""outcome":"changed""#) && line.contains("patroni_restart:"));
    let id = |line: &str| Some(line.split("\"id\":\"").nth(1)?.split('"').next()?.to_owned());
    let hosts = restart_order(&ended.filter_map(id).collect::<Vec<_>>());
    ensure!(hosts.len() >= min_count, "{} members restarted", hosts.len());
    Ok(hosts)
}
