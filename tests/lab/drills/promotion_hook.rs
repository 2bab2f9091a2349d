//! Tests that `status` reports a promotion hook that prevents failover.

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "promotion-hook",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "status names a missing hook at once, and a failing hook when it blocks a failover",
    run,
}];

const HOOK: &str = "/etc/patroni/may-lead";

fn run(stage: &mut Stage) -> Result<String> {
    stage.lab.sh("node3", &format!("rm {HOOK}"))?;
    let status = stage.expect(2, &["status"])?;
    ensure!(status.stdout.contains(&format!("{HOOK} is missing")), "{}", status.describe());
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect(0, &["status"])?;

    let primary = stage.cluster()?.leader("node1")?;
    let others: Vec<&str> = HOSTS.into_iter().filter(|host| *host != primary).collect();
    stage.lab.on_all(&others, &format!("sed -i '2i exit 7' {HOOK}"))?;
    stage.lab.control(&["kill", &primary])?;
    wait_for("status to name the hook", seconds(120), seconds(2), || {
        let status = stage.expect(4, &["status"])?;
        ensure!(status.stdout.contains(&format!("{HOOK} exited with status 7")), "{}", status.describe());
        Ok(())
    })?;
    stage.lab.on_all(&others, &format!("sed -i 2d {HOOK}"))?;
    stage.cluster()?.wait_healthy(&others, seconds(120))?;
    let status = stage.expect(4, &["status"])?;
    ensure!(!status.stdout.contains(HOOK), "{}", status.describe());
    Ok("named while missing and while failing, and no longer after the repair".to_owned())
}
