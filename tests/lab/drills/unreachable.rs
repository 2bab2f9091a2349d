//! Drills in which one host is unreachable. Its changes must be reported as deferred, and the other
//! hosts must still be repaired.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "unreachable-host",
        cases: &[],
        tier: Tier::Quick,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected: "exit 4, deferred, repaired later",
        run: |stage| check_unreachable_host(stage, "kill"),
    },
    Drill {
        name: "frozen-host",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: false,
        expected: "exit 4, deferred, repaired later",
        run: |stage| check_unreachable_host(stage, "pause"),
    },
];

const FILE: &str = "/etc/security/limits.d/60-hacluster.conf";

/// Adds drift on a replica and on the primary, and then disables the replica with the lab command
/// `lab_command`.
fn check_unreachable_host(stage: &mut Stage, lab_command: &str) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.leader("node1")?;
    let replica = if leader == "node3" { "node2" } else { "node3" };
    let add_drift = format!("echo '# drill' >>{FILE}");
    stage.lab.sh(replica, &add_drift)?;
    stage.lab.sh(&leader, &add_drift)?;
    stage.lab.control(&[lab_command, replica])?;
    let planned = stage.expect(4, &["plan"])?;
    ensure!(
        planned.stdout.contains(replica) && planned.combined().contains("deferred"),
        "{}",
        planned.describe()
    );
    stage.expect(4, &["drift-check"])?;
    let applied = stage.expect(4, &["apply", "--auto-approve"])?;
    let output = applied.combined();
    ensure!(
        output.contains(replica) && output.contains("deferred"),
        "nothing deferred is listed: {}",
        applied.describe()
    );
    let count_edits = format!("grep -c drill {FILE} || :");
    ensure!(stage.lab.sh(&leader, &count_edits)?.trim() == "0", "{leader} is reachable but was not repaired");
    stage.lab.control(&[if lab_command == "kill" { "boot" } else { "resume" }, replica])?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    ensure!(
        stage.lab.sh(replica, &count_edits)?.trim() == "1",
        "{replica} was repaired while it was unreachable"
    );
    stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(stage.lab.sh(replica, &count_edits)?.trim() == "0", "{replica} was not repaired");
    stage.expect_converged()?;
    let took = (planned.took.as_secs_f64(), applied.took.as_secs_f64());
    Ok(format!("exit 4 (plan {:.1} s, apply {:.1} s), then repaired", took.0, took.1))
}
