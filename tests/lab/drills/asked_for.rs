//! Tests that `hacluster drill` injects the requested faults and reports the results accurately.

use serde_json::Value;

use super::data_disk::SMALL;
use super::restored::first_backup;
use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

const fn drill(name: &'static str, tier: Tier, run: fn(&mut Stage) -> Result<String>) -> Drill {
    let expected = "the drill of the product ends as it expects";
    Drill { name, cases: &[], tier, ground: Ground::Applied, disturbs: true, expected, run }
}

pub const DRILLS: &[Drill] = &[
    drill("drill-kill-leader", Tier::Quick, |stage| faults(stage, &["kill-leader"])),
    drill("drill-all", Tier::Full, |stage| {
        let harmless = ["cut-internet", "pause-etcd", "wipe-standby"];
        let others = ["kill-two", "power-cut", "isolate-leader", "isolate-nas", "pause-leader"];
        faults(stage, &[&harmless[..], &others].concat())
    }),
    drill("drill-in-turn", Tier::Full, |stage| {
        stage.folder.edit("[etcd]", "[etcd]\nlast_man_standing = true")?;
        stage.expect(0, &["apply", "--auto-approve"])?;
        faults(stage, &["isolate-in-turn"])
    }),
    drill("drill-backups", Tier::Full, |stage| {
        stage.folder.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"")?;
        stage.expect(0, &["apply", "--auto-approve"])?;
        first_backup(stage)?;
        let told = faults(stage, &["corrupt-backup", "restore-pitr"])?;
        // The drill must not have corrupted the real backups.
        stage.expect(0, &["backup", "verify"])?;
        stage.expect(0, &["backup", "list"])?;
        Ok(told)
    }),
    drill("drill-fill-disk", Tier::Full, |stage| {
        for host in HOSTS {
            stage.lab.sh(host, SMALL)?;
            stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
        }
        faults(stage, &["fill-disk"])
    }),
];

fn faults(stage: &mut Stage, names: &[&str]) -> Result<String> {
    for host in HOSTS {
        stage.excuse(host);
    }
    let refused = stage.expect(1, &["drill", names[0], "--confirm", "another"])?;
    ensure!(refused.both().contains("that is not its name"), "{}", refused.describe());
    let mut said = Vec::new();
    for name in names {
        let call = ["--json", "drill", name, "--confirm", "cold"];
        let told = stage.folder.hacluster(&stage.lab, seconds(600), &call).run()?.ok()?;
        let last = told.stdout.lines().last().unwrap_or_default();
        let summary: Value = serde_json::from_str(last).map_err(|error| format!("{error}: {last}"))?;
        ensure!(summary["passed"] == true && summary["acknowledged"].as_u64() > Some(50), "{last}");
        let proof = summary["proof"].as_str().map(|proof| format!(" ({proof})")).unwrap_or_default();
        said.push(format!("{name} {} s{proof}", summary["without_a_write_seconds"]));
    }
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    // An etcd member that lost its vote rejoins as a learner and is promoted later.
    wait_for("all votes", seconds(180), seconds(2), || {
        let voters = cluster.voters("node1")?.iter().filter(|member| !member.learner).count();
        ensure!(voters == 5, "{voters} of 5");
        Ok(())
    })?;
    let left = "! nft list table inet hacluster_drill 2>/dev/null && test -z \"$(systemctl list-timers --no-legend 'hacluster-drill*')\"";
    stage.lab.on_all(&HOSTS, left)?;
    stage.expect_converged()?;
    Ok(format!("without a write: {}", said.join(", ")))
}
