//! Drill in which a removed etcd member rejoins as a voter after its first start has failed.

use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, address, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "rejoin-failed-once",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "the keeper tries again; 5 voters",
    run: failed_once,
}];

/// A script that leaves the data directory as etcd does when it exits with "discovery failed".
const FAILED: &str = "systemctl stop etcd-keeper etcd-patroni@node2
cd /var/lib/etcd-patroni/node2 && rm -r member && install -d -o etcd member member/snap";

fn failed_once(stage: &mut Stage) -> Result<String> {
    stage.folder.edit("[etcd]", "[etcd]\nlast_man_standing = true")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.excuse("node2");
    let cluster = stage.cluster()?;
    let voters = cluster.voters("node1")?;
    let id = voters.iter().find(|voter| voter.name == "node2").ok_or("node2 has no vote")?.id;
    stage.lab.sh("node2", FAILED)?;
    for (words, done) in [
        ("put /hacluster/out/node2 ''".to_owned(), "OK"),
        (format!("member remove {id:x}"), "removed"),
        (format!("member add node2 --learner --peer-urls=https://{}:2480", address("node2")), "added"),
    ] {
        wait_for(&words, seconds(30), seconds(1), || {
            let said = cluster.etcdctl("node1", &words)?;
            ensure!(said.contains(done), "etcd says '{said}'");
            Ok(())
        })?;
    }
    stage.lab.sh("node2", "systemctl start etcd-keeper")?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    stage.expect_converged()?;
    Ok("node2 votes again".to_owned())
}
