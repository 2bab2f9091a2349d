//! Drill in which a removed etcd member rejoins as a voter after its first start has failed.

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, address, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "rejoin-failed-once",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "the keeper tries again; 5 voters",
    run: rejoin_after_failed_start,
}];

/// A script that leaves the data directory as etcd does when it exits with "discovery failed".
const SIMULATE_FAILED_START: &str = "systemctl stop etcd-keeper etcd-patroni@node2
cd /var/lib/etcd-patroni/node2 && rm -r member && install -d -o etcd member member/snap";

fn rejoin_after_failed_start(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit("[etcd]", "[etcd]\nlast_man_standing = true")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.allow_outage("node2");
    let cluster = stage.cluster()?;
    let voters = cluster.etcd_members("node1")?;
    let id = voters.iter().find(|voter| voter.name == "node2").ok_or("node2 has no vote")?.id;
    stage.lab.sh("node2", SIMULATE_FAILED_START)?;
    for (command, expected) in [
        ("put /hacluster/out/node2 ''".to_owned(), "OK"),
        (format!("member remove {id:x}"), "removed"),
        (format!("member add node2 --learner --peer-urls=https://{}:2480", address("node2")), "added"),
    ] {
        wait_for(&command, seconds(30), seconds(1), || {
            let output = cluster.etcdctl("node1", &command)?;
            ensure!(output.contains(expected), "etcd returned '{output}'");
            Ok(())
        })?;
    }
    stage.lab.sh("node2", "systemctl start etcd-keeper")?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    stage.expect_converged()?;
    Ok("node2 votes again".to_owned())
}
