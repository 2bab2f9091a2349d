//! Drills for the rollback of a cluster-wide setting with which PostgreSQL cannot run.
//!
//! Writes must continue, and the cluster must be healthy within a minute. The drills also cover a
//! power cut on all hosts during the change, and a setting that was made by hand.

use std::time::Instant;

use crate::cluster::json;
use crate::command::{Result, ensure, signal, wait_for};
use crate::drills::rolling::{GAP, newest_journal, restarts};
use crate::inserter::{Inserter, clock};
use crate::lab::{HOSTS, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{APPLY_LIMIT, Ground, Stage};

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "way-back",
        cases: &[],
        tier: Tier::Full,
        ground: Ground::Applied,
        disturbs: true,
        expected: "4 values: exit 1, its own words, <= 60 s, gap <= 5 s, none lost; well after power cuts",
        run: |stage| stage.as_another(way_back),
    },
    Drill {
        name: "deadly-by-hand",
        cases: &[],
        tier: Tier::Full,
        ground: Ground::Applied,
        disturbs: true,
        expected: "a member that died of a setting made by hand runs after one apply, exit 0",
        run: |stage| stage.as_another(set_by_hand),
    },
];

/// The longest acceptable time from the first restart, or from boot, until the cluster is healthy,
/// in seconds.
const WELL: f64 = 60.0;
const APPLY: [&str; 2] = ["apply", "--auto-approve"];

struct Deadly {
    /// The lines to add to the inventory's `[postgres]` table.
    lines: &'static str,
    /// The error from the service that `apply` must show.
    says: &'static str,
    /// The number of members that are restarted with the setting.
    hurt: usize,
}

/// A setting that the check before the restart rejects.
const REFUSED: Deadly = Deadly {
    lines: "parameters = { shared_preload_libraries = \"pg_cron\" }",
    says: "FATAL:  could not access file \"pg_cron\"",
    hurt: 0,
};

const MAPS: &str = "FATAL:  could not map anonymous shared memory";

/// A setting with which PostgreSQL fails to start.
const DIES: Deadly = Deadly { lines: "parameters = { huge_pages = \"on\" }", says: MAPS, hurt: 1 };

/// A fatal setting combined with a lower `max_connections`. The primary has to lower that limit
/// first, so it would be the first member to fail.
const LOWERED: Deadly =
    Deadly { lines: "max_connections = 50\nparameters = { huge_pages = \"on\" }", says: MAPS, hurt: 1 };

/// A setting with which PostgreSQL starts but rejects all local connections.
const SICK: Deadly = Deadly {
    lines: "parameters = { unix_socket_permissions = \"0000\" }",
    says: "Patroni says of PostgreSQL here: starting",
    hurt: 1,
};

const PRESET: &str = "preset  = \"fast\"";

fn way_back(stage: &mut Stage) -> Result<String> {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let inserter = Inserter::start(stage)?;
    let at = clock();
    let mut took = Vec::new();
    for deadly in [&REFUSED, &LOWERED, &DIES, &SICK] {
        took.push(format!("{:.0} s", taken_back(stage, deadly)?));
    }
    inserter.wait_acks(clock(), 10, seconds(20))?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(clock());
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    let gap = log.gap(at)?;
    ensure!(gap <= GAP, "nobody could write for {gap:.1} s, more than {GAP} s");
    let boots = [power_cut(stage, true)?, power_cut(stage, false)?];
    Ok(format!(
        "well after {}; gap {gap:.1} s, 0 lost; after power cuts well {:.0} and {:.0} s after the boot",
        took.join(", "),
        boots[0],
        boots[1],
    ))
}

fn with(stage: &Stage, deadly: &Deadly) -> Result {
    stage.folder.edit(PRESET, &format!("{PRESET}\n{}", deadly.lines))
}

fn without(stage: &Stage, deadly: &Deadly) -> Result {
    stage.folder.edit(&format!("\n{}", deadly.lines), "")
}

/// Applies a fatal setting and checks its rollback. Returns the seconds from the first restart
/// until the cluster was healthy.
fn taken_back(stage: &mut Stage, deadly: &Deadly) -> Result<f64> {
    with(stage, deadly)?;
    let applied = stage.expect(1, &APPLY)?;
    let ended = clock();
    ensure!(applied.both().contains(deadly.says), "'{}' is not said: {}", deadly.says, applied.describe());
    ensure!(!applied.both().contains("not idempotent"), "{}", applied.describe());
    // The run has ended, so the cluster must already be healthy.
    stage.cluster()?.wait_healthy(&HOSTS, seconds(5))?;
    let (mut first, mut steps) = (ended, Vec::new());
    for line in newest_journal(stage)?.lines() {
        let record = json(line)?;
        let named = record["steps"].as_array().into_iter().flatten().filter_map(|step| step.as_str());
        // Starting the failed member again after the rollback does not count as another restart.
        let named = named.filter(|step| !step.contains("/revive:"));
        let restarted = restarts(&named.map(str::to_owned).collect::<Vec<_>>());
        if let (false, Some(time)) = (restarted.is_empty(), record["time"].as_f64()) {
            first = first.min(time);
        }
        steps.extend(restarted);
    }
    ensure!(steps.len() == deadly.hurt, "{steps:?} were restarted, not {}", deadly.hurt);
    let took = ended - first;
    ensure!(took <= WELL, "well after {took:.0} s: {}", applied.describe());
    nothing_left(stage)?;
    without(stage, deadly)?;
    stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    Ok(took)
}

/// Checks that Patroni's configuration in etcd contains neither a fatal setting nor rollback data.
fn nothing_left(stage: &Stage) -> Result {
    let config = stage.lab.sh("node1", "patronictl -c /etc/patroni/config.yml show-config")?;
    for word in ["hacluster", "pg_cron", "max_connections: 50", "huge_pages", "unix_socket_permissions"] {
        ensure!(!config.contains(word), "{word} is left in Patroni's configuration:\n{config}");
    }
    Ok(())
}

/// Cuts the power of all hosts and kills `apply` when the first member restarts, and checks that
/// the next apply repairs the cluster.
///
/// If `keeps_setting` is true, the fatal setting stays in the inventory for that apply. Returns the
/// seconds from boot until the cluster was healthy.
fn power_cut(stage: &mut Stage, left: bool) -> Result<f64> {
    let inserter = Inserter::start(stage)?;
    with(stage, &DIES)?;
    let before = newest_journal(stage)?;
    let run = stage.folder.hacluster(&stage.lab, APPLY_LIMIT, &APPLY).start()?;
    wait_for("the first restart", seconds(150), seconds(0), || {
        let journal = newest_journal(stage)?;
        ensure!(journal != before && journal.contains("/patroni_restart:"), "no member restarts yet");
        Ok(())
    })?;
    stage.lab.power(&[&["kill"], &HOSTS[..]].concat())?;
    signal("KILL", stage.folder.process("apply")?)?;
    run.wait()?;
    if !left {
        without(stage, &DIES)?;
    }
    let boot = Instant::now();
    stage.lab.power(&[&["boot"], &HOSTS[..]].concat())?;
    let run = stage.folder.hacluster(&stage.lab, APPLY_LIMIT, &APPLY).start()?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let took = boot.elapsed().as_secs_f64();
    let applied = run.wait()?;
    ensure!(took <= WELL, "well {took:.0} s after the boot: {}", applied.describe());
    // If the setting is still in the inventory, the apply tries it and rolls it back again.
    ensure!(applied.status == i32::from(left), "{}", applied.describe());
    if left {
        without(stage, &DIES)?;
        stage.expect(0, &APPLY)?;
    }
    nothing_left(stage)?;
    stage.expect_converged()?;
    inserter.wait_acks(clock(), 10, seconds(20))?;
    let (lost, _) = inserter.finish()?.lost(clock());
    ensure!(lost == 0, "{lost} acknowledged rows are lost by the power cut");
    Ok(took)
}

/// Makes a fatal setting with `patronictl` and restarts a replica, which fails. The replica can
/// start only after `apply` has removed the setting.
fn set_by_hand(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let leader = cluster.leader("node1")?;
    let standby = HOSTS.into_iter().find(|host| *host != leader).ok_or("no standby")?;
    let ctl = "patronictl -c /etc/patroni/config.yml";
    let edit = format!("{ctl} edit-config --force -p shared_preload_libraries=pg_cron");
    let restart = format!("{edit} && sleep 12 && {{ {ctl} restart --force cold {standby} || :; }}");
    stage.lab.sh(standby, &restart)?;
    wait_for("the member that died", seconds(30), seconds(0), || {
        let members = cluster.members(&leader)?;
        ensure!(members.iter().any(|m| m.name == standby && m.state != "streaming"), "it runs still");
        Ok(())
    })?;
    let applied = stage.expect(0, &APPLY)?;
    cluster.wait_healthy(&HOSTS, seconds(5))?;
    nothing_left(stage)?;
    stage.expect_converged()?;
    Ok(format!("{standby} died; all well after one apply of {:.0} s", applied.took.as_secs_f64()))
}
