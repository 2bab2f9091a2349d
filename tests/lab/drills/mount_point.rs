//! Drill for a PostgreSQL data directory that is a mount point.

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "data-mount-point",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "no member is created on a mount point, an existing one stays manageable, and no other file is deleted",
    run: check_mount_point,
}];

const DATA: &str = "/var/lib/postgresql/17/cold";

fn expect_refusal(stage: &mut Stage, args: &[&str], text: &str) -> Result {
    let output = stage.expect(1, args)?;
    ensure!(output.combined().contains(text), "{}", output.describe());
    Ok(())
}

fn check_mount_point(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    let leader = cluster.leader("nas")?;
    let host = NODES.into_iter().rfind(|host| *host != leader).ok_or("no replica")?;
    let new_disk = format!(
        "set -e; systemctl stop patroni; mv {DATA} /srv/member; mkdir -p {DATA} /srv/disk/lost+found
        echo precious >/srv/disk/lost+found/file; mount --bind /srv/disk {DATA}"
    );
    stage.lab.sh(host, &new_disk)?;
    let suggestion = format!("data = \"{DATA}/data\"");
    let plan = stage.expect(0, &["plan"])?;
    ensure!(
        plan.stdout.contains(" is blocked, on ") && plan.stdout.contains(&suggestion),
        "{}",
        plan.describe()
    );
    stage.lab.sh(host, &format!("touch {DATA}/notes"))?;
    expect_refusal(stage, &["apply", "--auto-approve"], &suggestion)?;
    stage.lab.sh(host, &format!("grep -q precious {DATA}/lost+found/file"))?;

    let existing = format!("set -e; umount {DATA}; mount --bind /srv/member {DATA}; touch {DATA}/notes");
    stage.lab.sh(host, &existing)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    stage.expect_converged()?;
    stage.expect(0, &["drift-check"])?;
    expect_refusal(stage, &["reinit", host], &format!("would also delete {DATA}/notes"))?;
    stage.lab.sh(host, &format!("rm {DATA}/notes"))?;
    stage.expect(0, &["reinit", host])?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;

    stage.lab.sh(host, &format!("touch {DATA}/notes"))?;
    expect_refusal(stage, &["destroy", "--data", "--confirm", "cold"], &format!("{DATA} is a mount point"))?;
    stage.lab.sh(host, &format!("test -e {DATA}/notes && test -e {DATA}/PG_VERSION"))?;
    Ok("plan, apply, reinit and destroy refused; the existing member stayed manageable".to_owned())
}
