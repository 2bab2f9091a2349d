//! Tests that `hacluster drill` injects the requested faults and reports the results accurately.

use serde_json::Value;

use super::data_disk::MOVE_TO_SMALL_DISK;
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, tier: Tier, run: fn(&mut Stage) -> Result<String>) -> Drill {
    let expected = "`hacluster drill` passes";
    Drill { name, cases: &[], tier, start_state: StartState::Applied, modifies_hosts: true, expected, run }
}

pub const DRILLS: &[Drill] = &[
    Drill {
        modifies_hosts: false,
        ..drill("drill-all", Tier::Full, |stage| {
            let harmless = ["cut-internet", "pause-etcd", "wipe-standby"];
            let others =
                ["kill-leader", "kill-two", "power-cut", "isolate-leader", "isolate-nas", "pause-leader"];
            run_builtin_drills(stage, &[&harmless[..], &others].concat())
        })
    },
    drill("drill-in-turn", Tier::Full, |stage| {
        stage.workdir.edit("[etcd]", "[etcd]\nlast_man_standing = true")?;
        stage.expect(0, &["apply", "--auto-approve"])?;
        run_builtin_drills(stage, &["isolate-sequentially"])
    }),
    Drill {
        start_state: StartState::Backups,
        ..drill("drill-backups", Tier::Full, |stage| {
            let summary = run_builtin_drills(stage, &["corrupt-backup", "restore-pitr"])?;
            // The drill must not have corrupted the real backups.
            stage.expect(0, &["backup", "verify"])?;
            stage.expect(0, &["backup", "list"])?;
            Ok(summary)
        })
    },
    drill("drill-fill-disk", Tier::Full, |stage| {
        for host in HOSTS {
            stage.lab.sh(host, MOVE_TO_SMALL_DISK)?;
            stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
        }
        run_builtin_drills(stage, &["fill-disk"])
    }),
];

fn run_builtin_drills(stage: &mut Stage, names: &[&str]) -> Result<String> {
    for host in HOSTS {
        stage.allow_outage(host);
    }
    let refused = stage.expect(1, &["drill", names[0], "--confirm", "another"])?;
    ensure!(
        refused.combined().contains("the entered cluster name does not match the inventory"),
        "{}",
        refused.describe()
    );
    let mut results = Vec::new();
    for name in names {
        let args = ["--json", "drill", name, "--confirm", "cold"];
        let output = stage.workdir.hacluster(&stage.lab, seconds(600), &args).run()?.ok()?;
        let last = output.stdout.lines().last().unwrap_or_default();
        let summary: Value = serde_json::from_str(last).map_err(|error| format!("{error}: {last}"))?;
        ensure!(summary["passed"] == true && summary["acknowledged"].as_u64() > Some(50), "{last}");
        let proof = summary["check"].as_str().map_or_default(|proof| format!(" ({proof})"));
        results.push(format!("{name} {} s{proof}", summary["downtime_seconds"]));
    }
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(60))?;
    // An etcd member that lost its vote rejoins as a learner and is promoted later.
    wait_for("all votes", seconds(180), seconds(2), || {
        let voters = cluster.etcd_members("node1")?.iter().filter(|member| !member.is_learner).count();
        ensure!(voters == 5, "{voters} of 5");
        Ok(())
    })?;
    let check_no_leftovers = "! nft list table inet hacluster_drill 2>/dev/null && test -z \"$(systemctl list-timers --no-legend 'hacluster-drill*')\"";
    stage.lab.on_all(&HOSTS, check_no_leftovers)?;
    stage.expect_converged()?;
    Ok(format!("write downtime: {}", results.join(", ")))
}
