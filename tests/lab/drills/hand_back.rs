//! Drill in which the NAS is the primary while all nodes are down, and switches back to a node once
//! one is replicating again.

use crate::command::{Result, ensure, wait_for};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, NODES, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "nas-hands-back",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "the NAS leads without nodes, and a node after five good minutes",
    run: back,
}];

/// A script that runs the hand-back service five times, as its timer does in five minutes.
const MINUTES: &str = "for minute in 1 2 3 4 5; do systemctl start patroni-hand-back; done";

fn back(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    stage.lab.on_all(&NODES, "systemctl stop patroni")?;
    wait_for("the NAS to lead", seconds(60), seconds(1), || {
        let leader = cluster.leader("nas")?;
        ensure!(leader == "nas", "{leader} leads");
        Ok(())
    })?;
    stage.lab.on_all(&NODES, "systemctl start patroni")?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    ensure!(cluster.leader("nas")? == "nas", "somebody took over already");

    let inserter = Inserter::start(stage)?;
    let at = clock();
    inserter.wait_acks(at, 10, seconds(30))?;
    stage.lab.sh("nas", MINUTES)?;
    let leader = cluster.wait_healthy(&HOSTS, seconds(60))?;
    inserter.wait_acks(clock(), 10, seconds(30))?;
    let log = inserter.finish()?;
    let ((lost, _), gap) = (log.lost(at), log.gap(at)?);
    ensure!(leader != "nas" && lost == 0, "{leader} leads, {lost} rows are lost");
    stage.figure("without a write", gap);
    Ok(format!("{leader} leads again; nobody could write for {gap:.1} s, 0 lost"))
}
