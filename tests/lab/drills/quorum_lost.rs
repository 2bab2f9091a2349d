//! Drill that compares the behaviour of clients and `status` without an etcd quorum with the
//! prediction of `explain faults`.

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "quorum-lost",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "no host has the VIP, replicas serve reads, and status counts the running etcd members",
    run: quorum_lost,
}];

const REMAINING: [&str; 2] = ["node1", "node2"];

fn quorum_lost(stage: &mut Stage) -> Result<String> {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let predicted = stage.expect(0, &["explain", "faults", "--without", "node3,nas"])?;
    ensure!(predicted.stdout.contains("no VIP; reads only at"), "{}", predicted.describe());
    stage.lab.control(&["kill", "node3", "nas"])?;
    wait_for("read-only replicas without the VIP", seconds(180), seconds(2), || {
        let script = "! ip -4 addr | grep -qF 192.168.15.200/ && \
                      runuser -u postgres -- psql -AtXc 'select pg_is_in_recovery()' | grep -x t";
        stage.lab.on_all(&REMAINING, script).map(drop)
    })?;
    // Poll `status`, because an etcd leader without a quorum steps down only after its election timeout.
    wait_for("members without a quorum", seconds(60), seconds(2), || {
        let status = stage.expect(4, &["status"])?;
        ensure!(status.stdout.contains("2 of 5 alive: quorum lost"), "{}", status.describe());
        for host in REMAINING {
            let row = status.stdout.lines().find(|line| line.starts_with(host));
            ensure!(row.is_some_and(|row| row.contains("no quorum")), "{}", status.describe());
        }
        Ok(())
    })?;
    Ok("2 of 5 alive, as predicted".to_owned())
}
