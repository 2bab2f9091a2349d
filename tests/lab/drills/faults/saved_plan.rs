//! Drills for saved plans. A plan that was tampered with is rejected, and the restart order is
//! recomputed if the leader changed after the plan was saved.

use std::fs;

use super::super::rolling::{restart_order, sorted, standbys, started_steps};
use super::{DRIFT_FILE, add_drift, drifted_hosts, ensure_contains, fault_drill, run_and_recover};
use crate::command::{Result, ensure};
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;

pub const DRILLS: &[Drill] = &[
    fault_drill("plan-tampered", &["F11"], "each changed byte refused, 0 effects", |s| {
        run_and_recover(s, tampered_plan_is_rejected)
    }),
    fault_drill("leader-moves-after-plan", &["F14"], "new order, with the current primary last", |s| {
        run_and_recover(s, restart_order_follows_new_leader)
    }),
];

/// The number of bytes to corrupt, one at a time, spread evenly over the plan file.
const FLIPS: usize = 8;

fn tampered_plan_is_rejected(stage: &mut Stage) -> Result<String> {
    let path = stage.workdir.path("kept.plan");
    let plan_file = path.display().to_string();
    add_drift(stage, &["node1"])?;
    stage.expect(0, &["plan", "--out", &plan_file])?;
    let original = fs::read(&path).map_err(|e| e.to_string())?;
    for flip in 0..FLIPS {
        let mut corrupt = original.clone();
        corrupt[flip * original.len() / FLIPS] ^= 1;
        fs::write(&path, &corrupt).map_err(|e| e.to_string())?;
        let refused = stage.expect(1, &["apply", &plan_file])?;
        ensure!(refused.combined().contains("plan"), "{}", refused.describe());
    }
    ensure!(drifted_hosts(stage)? == ["node1"], "a plan that was tampered with repaired {DRIFT_FILE}");
    fs::write(&path, &original).map_err(|e| e.to_string())?;
    stage.expect(0, &["apply", &plan_file])?;
    ensure!(drifted_hosts(stage)?.is_empty(), "the plan as it was saved did nothing");
    Ok(format!("{FLIPS} bytes of {} refused", original.len()))
}

fn restart_order_follows_new_leader(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.leader("node1")?;
    let preset = "preset  = \"fast\"";
    stage.workdir.edit(preset, &format!("{preset}\nmax_connections = 150"))?;
    let plan_file = stage.workdir.path("kept.plan").display().to_string();
    let planned = stage.expect(0, &["plan", "--out", &plan_file])?;
    ensure_contains(&planned, &[&format!("then a switchover from {leader} to ")])?;
    let next = cluster.wait_for_sync_standby("node1")?;
    let switch = "patronictl -c /etc/patroni/config.yml switchover --force --leader";
    stage.lab.sh("node1", &format!("{switch} {leader} --candidate {next}"))?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    cluster.wait_for_sync_standby("node1")?;
    stage.expect(0, &["apply", &plan_file])?;
    let order = restart_order(&started_steps(stage)?);
    let final_leader = cluster.wait_healthy(&HOSTS, seconds(60))?;
    let is_leader_last = order.len() == 4 && order[3] == format!("{next}>{final_leader}");
    ensure!(
        is_leader_last && sorted(&order[..3]) == standbys(&next),
        "{next} is the leader, restarted in this order: {order:?}"
    );
    Ok(format!("{leader} led at the plan, {next} at the apply: {}", order.join(", ")))
}
