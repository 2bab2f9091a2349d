//! Drills for rolling changes in a degraded group.
//!
//! A member is down before the change, a member dies during it, or Patroni is paused.

use std::collections::BTreeMap;
use std::time::Duration;

use super::rolling::{newest_journal, restart_order, started_steps};
use crate::cluster::parse_json;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::{APPLY_TIMEOUT, Stage};
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "member-dies-mid-roll",
        cases: &["F64"],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: true,
        expected: "the others not touched, exit 1; then done",
        run: |stage| stage.as_second_operator(member_dies_during_roll),
    },
    Drill {
        name: "patroni-paused",
        cases: &["F68"],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: true,
        expected: "nothing restarts while paused; the resume command is shown",
        run: |stage| stage.as_second_operator(roll_while_paused),
    },
    Drill {
        name: "member-down-before-roll",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "0 restarts, failed member named, exit 1; then done",
        run: |stage| stage.as_second_operator(member_down_before_roll),
    },
];

const APPLY: [&str; 2] = ["apply", "--auto-approve"];

/// Checks that no member is restarted while another member is down.
fn member_down_before_roll(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let show_start = "cd /; runuser -u postgres -- psql -XAtc 'select pg_postmaster_start_time()'";
    let start_times = |stage: &Stage| stage.lab.on_all(&["node1", "node2", "node3"], show_start);
    let before = start_times(stage)?;
    stage.lab.control(&["kill", "nas"])?;
    let preset = "preset  = \"fast\"";
    stage.workdir.edit(preset, &format!("{preset}\nmax_connections = 150"))?;
    let applied = stage.expect(1, &APPLY)?;
    let expected = "nothing was changed: without nas,";
    ensure!(applied.combined().contains(expected), "'{expected}' is missing: {}", applied.describe());
    ensure!(start_times(stage)? == before, "a member was restarted: {}", applied.describe());
    stage.lab.control(&["boot", "nas"])?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    Ok(format!("refused after {:.0} s, no restart; done once it was back", applied.took.as_secs_f64()))
}

/// Returns the start time of each etcd member, by unit name.
fn etcd_start_times(stage: &Stage, hosts: &[&str]) -> Result<BTreeMap<String, String>> {
    let show = "for u in $(systemctl list-units --no-legend --plain 'etcd-patroni@*' | cut -d' ' -f1); do \
                echo $u $(systemctl show -p ExecMainStartTimestampMonotonic --value $u); done";
    let outputs = stage.lab.on_all(hosts, show)?;
    let rows = outputs.iter().flat_map(|lines| lines.lines()).filter_map(|line| line.split_once(' '));
    Ok(rows.map(|(unit, at)| (unit.to_owned(), at.to_owned())).collect())
}

/// Returns the host and the unit in a step id, if the step manages an etcd member's unit.
fn parse_etcd_step(step: &str) -> Option<(&str, &str)> {
    let (host, unit) = step.split_once("/unit:")?;
    unit.starts_with("etcd-patroni@").then_some((host, unit))
}

/// Returns the id of the first finished etcd unit step in the newest journal.
fn first_finished_etcd_step(stage: &Stage) -> Result<String> {
    let is_finished_etcd_step =
        |line: &&str| line.contains("\"step_ended\"") && line.contains("/unit:etcd-patroni@");
    let text = newest_journal(stage)?;
    let line = text.lines().find(is_finished_etcd_step).ok_or("none yet")?;
    Ok(parse_json(line)?["id"].as_str().unwrap_or_default().to_owned())
}

/// Until the next restart has begun, a poll from before the kill could still allow it.
fn wait_for_next_member(stage: &Stage, victim: &str) -> Result {
    wait_for("the second member", seconds(90), Duration::from_millis(50), || {
        let is_second = |step: &String| parse_etcd_step(step).is_some_and(|(_, unit)| unit != victim);
        ensure!(started_steps(stage)?.iter().any(is_second), "it has not begun");
        Ok(())
    })
}

/// Kills an etcd member that has just been restarted, while the next member restarts.
///
/// The killed member must already have been restarted, because otherwise its own step would simply
/// start it again.
fn member_dies_during_roll(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let before = etcd_start_times(stage, &HOSTS)?;
    stage.workdir.edit("client_port = 2479", "client_port = 2479\nelection_timeout = 1500")?;
    let run = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()?;
    let first = wait_for("the first member", seconds(90), Duration::from_millis(50), || {
        first_finished_etcd_step(stage)
    })?;
    let (host, victim) = parse_etcd_step(&first).ok_or_else(|| format!("{first} is not a member"))?;
    wait_for_next_member(stage, victim)?;
    stage.allow_outage(host);
    stage
        .lab
        .sh(host, &format!("systemctl kill -s KILL --kill-whom=all {victim}; systemctl stop {victim}"))?;
    let begun = started_steps(stage)?;
    let begun: Vec<&str> =
        begun.iter().filter_map(|step| parse_etcd_step(step)).map(|(_, unit)| unit).collect();
    let output = run.wait()?;
    ensure!(output.status == 1, "{}", output.describe());
    let name = victim.trim_start_matches("etcd-patroni@").trim_end_matches(".service");
    let expected = format!("etcd member {name} became unhealthy during this run");
    ensure!(output.combined().contains(&expected), "'{expected}' is missing: {}", output.describe());
    let after = etcd_start_times(stage, &HOSTS)?;
    let restarted: Vec<&str> = after
        .iter()
        .filter(|(unit, at)| before.get(*unit) != Some(*at))
        .map(|(unit, _)| unit.as_str())
        .collect();
    // A restart that was in progress when the etcd member was killed is allowed to finish.
    ensure!(
        restarted.len() <= 2 && restarted.iter().all(|unit| begun.contains(unit)),
        "restarted: {restarted:?}, begun when {victim} died: {begun:?}"
    );
    stage.lab.sh(host, &format!("systemctl start {victim}"))?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    let after = etcd_start_times(stage, &HOSTS)?;
    ensure!(before.iter().all(|(unit, at)| after.get(unit) != Some(at)), "not all restarted: {after:?}");
    Ok(format!("{name} died after its restart, begun: {begun:?}, restarted: {restarted:?}, exit 1; then all"))
}

fn roll_while_paused(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let patronictl = |subcommand: &str| format!("patronictl -c /etc/patroni/config.yml {subcommand} --wait");
    stage.lab.sh("node1", &patronictl("pause"))?;
    stage.workdir.edit("preset  = \"fast\"", "preset  = \"fast\"\nmax_connections = 150")?;
    let hint = "Patroni is paused: run `hacluster maintenance off` first";
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"])?;
    ensure!(planned.stdout.contains(hint), "the plan does not contain '{hint}': {}", planned.describe());
    let run = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()?;
    std::thread::sleep(seconds(20));
    let early_restarts = restart_order(&started_steps(stage)?);
    stage.lab.sh("node1", &patronictl("resume"))?;
    let output = run.wait()?;
    ensure!(early_restarts.is_empty(), "restarted while Patroni was paused: {early_restarts:?}");
    ensure!(output.status == 0 && output.combined().contains(hint), "{}", output.describe());
    let order = restart_order(&started_steps(stage)?);
    ensure!(order.len() == 4, "restarted: {order:?}");
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    stage.expect_converged()?;
    Ok(format!("0 restarts in 20 s while paused, then {}", order.join(", ")))
}
