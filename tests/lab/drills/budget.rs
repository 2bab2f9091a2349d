//! Tests that the database and Kubernetes share one disruption budget on the same hosts: a K3s
//! server that fails during a run holds back the PostgreSQL restarts.

use crate::command::{Result, ensure, wait_for};
use crate::kubernetes;
use crate::lab::seconds;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

use super::rolling::{newest_journal, restarts};

pub const DRILLS: &[Drill] = &[Drill {
    name: "one-budget",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "PostgreSQL restarts nowhere while a server of K3s that fell is down",
    run: |stage| stage.as_another(run),
}];

/// The time in seconds for which K3s stays down. It is longer than one PostgreSQL restart and
/// shorter than the run's timeout for waiting.
const HELD: u64 = 15;

fn run(stage: &mut Stage) -> Result<String> {
    let servers = kubernetes::stand_ins(stage)?;
    kubernetes::playbook(stage, &servers, &[])?;
    let k3s = format!("[k3s]\nversion = \"{}\"\ndisable = [\"servicelb\", \"traefik\"]", servers[0].version);
    stage.folder.edit("[k3s]\nenabled = false", &k3s)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;

    let preset = "preset  = \"fast\"";
    stage.folder.edit(preset, &format!("{preset}\nmax_connections = 150"))?;
    let apply = stage.folder.hacluster(&stage.lab, seconds(300), &["apply", "--auto-approve"]).start()?;
    let first = wait_for("a member restarted", seconds(60), seconds(0), || restarted(stage, 1))?;
    // Choose a host whose PostgreSQL has already restarted.
    let fallen = first.iter().find(|host| *host != "nas").map_or("node1", String::as_str);
    stage.lab.sh(fallen, "systemctl stop k3s")?;
    let before = restarted(stage, 1)?;
    std::thread::sleep(seconds(HELD));
    let held = restarted(stage, 1)?;
    stage.lab.sh(fallen, "systemctl start k3s")?;
    let said = apply.wait()?.ok()?;
    // One restart may have been in progress when K3s was stopped.
    ensure!(held.len() <= before.len() + 1, "{held:?} restarted without K3s on {fallen}, {before:?} before");
    ensure!(held.len() < 4, "all had restarted before K3s was down: {held:?}");
    ensure!(said.both().contains("did its part when this run began"), "nobody says why: {}", said.describe());
    stage.expect_converged()?;
    Ok(format!("{} of 4 restarted, then none for {HELD} s without K3s on {fallen}", held.len()))
}

/// Returns the hosts on which the current run has restarted PostgreSQL. Fails if there are fewer
/// than `min_count`.
fn restarted(stage: &Stage, least: usize) -> Result<Vec<String>> {
    let journal = newest_journal(stage)?;
    let ended =
        journal.lines().filter(|line| line.contains("\"step_ended\"") && line.contains("patroni_restart:"));
    let id = |line: &str| Some(line.split("\"id\":\"").nth(1)?.split('"').next()?.to_owned());
    let hosts = restarts(&ended.filter_map(id).collect::<Vec<_>>());
    ensure!(hosts.len() >= least, "{} members restarted", hosts.len());
    Ok(hosts)
}
