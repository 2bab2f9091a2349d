//! Drills for the rollback of a cluster-wide setting with which PostgreSQL cannot run.
//!
//! Writes must continue, and the cluster must be healthy within a minute. The drills also cover a
//! power cut on all hosts during the change, and a setting that was made by hand.

use std::time::Instant;

use crate::cluster::parse_json;
use crate::command::{POLL_INTERVAL, Result, ensure, signal, wait_for};
use crate::drills::rolling::{MAX_DOWNTIME_SECS, newest_journal, restart_order};
use crate::fixture::StartState;
use crate::inserter::{Inserter, unix_time};
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::{APPLY_TIMEOUT, Stage};
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "settings-rollback",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "4 values: exit 1 with the server's error, <= 60 s, gap <= 5 s, none lost; healthy after power cuts",
        run: |stage| stage.as_second_operator(roll_back_fatal_settings),
    },
    Drill {
        name: "manual-setting-repaired",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "one apply repairs a member that a manual setting crashed, exit 0",
        run: |stage| stage.as_second_operator(repair_manual_setting),
    },
];

/// The longest acceptable time from the first restart, or from boot, until the cluster is healthy,
/// in seconds.
const MAX_RECOVERY_SECS: f64 = 60.0;
const APPLY: [&str; 2] = ["apply", "--auto-approve"];

struct FatalSetting {
    /// The lines to add to the inventory's `[postgres]` table.
    lines: &'static str,
    /// The error from the service that `apply` must show.
    error_message: &'static str,
    /// The number of members that `apply` is expected to restart before it detects the bad setting.
    restarted_members: usize,
}

/// A setting that hacluster rejects before it restarts any member.
const FAILS_CHECK: FatalSetting = FatalSetting {
    lines: "parameters = { shared_preload_libraries = \"pg_cron\" }",
    error_message: "FATAL:  could not access file \"pg_cron\"",
    restarted_members: 0,
};

const SHARED_MEMORY_ERROR: &str = "FATAL:  could not map anonymous shared memory";

/// A setting with which PostgreSQL fails to start.
const FAILS_TO_START: FatalSetting = FatalSetting {
    lines: "parameters = { huge_pages = \"on\" }",
    error_message: SHARED_MEMORY_ERROR,
    restarted_members: 1,
};

/// A setting that stops PostgreSQL from running, combined with a lower `max_connections`. The
/// primary has to lower that limit first, so it would be the first member to fail.
const FAILS_WITH_LOWER_LIMIT: FatalSetting = FatalSetting {
    lines: "max_connections = 50\nparameters = { huge_pages = \"on\" }",
    error_message: SHARED_MEMORY_ERROR,
    restarted_members: 1,
};

/// A setting with which PostgreSQL starts but rejects all local connections.
const BLOCKS_LOGINS: FatalSetting = FatalSetting {
    lines: "parameters = { unix_socket_permissions = \"0000\" }",
    error_message: "PostgreSQL state according to Patroni: starting",
    restarted_members: 1,
};

const PRESET: &str = "preset  = \"fast\"";

fn roll_back_fatal_settings(stage: &mut Stage) -> Result<String> {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let inserter = Inserter::start(stage)?;
    let started_at = unix_time();
    let mut durations = Vec::new();
    for setting in [&FAILS_CHECK, &FAILS_WITH_LOWER_LIMIT, &FAILS_TO_START, &BLOCKS_LOGINS] {
        durations.push(format!("{:.0} s", check_rollback(stage, setting)?));
    }
    inserter.wait_acks(unix_time(), 10, seconds(20))?;
    let log = inserter.finish()?;
    let (lost, _) = log.lost(unix_time());
    ensure!(lost == 0, "{lost} acknowledged rows are lost");
    let gap = log.longest_gap(started_at)?;
    ensure!(gap <= MAX_DOWNTIME_SECS, "writes were down for {gap:.1} s, more than {MAX_DOWNTIME_SECS} s");
    let boots = [recover_from_power_cut(stage, true)?, recover_from_power_cut(stage, false)?];
    Ok(format!(
        "well after {}; gap {gap:.1} s, 0 lost; after power cuts well {:.0} and {:.0} s after the boot",
        durations.join(", "),
        boots[0],
        boots[1],
    ))
}

fn add_setting(stage: &Stage, setting: &FatalSetting) -> Result {
    stage.workdir.edit(PRESET, &format!("{PRESET}\n{}", setting.lines))
}

fn remove_setting(stage: &Stage, setting: &FatalSetting) -> Result {
    stage.workdir.edit(&format!("\n{}", setting.lines), "")
}

/// Applies a setting with which PostgreSQL cannot run, and checks its rollback. Returns the seconds
/// from the first restart until the cluster was healthy.
fn check_rollback(stage: &mut Stage, setting: &FatalSetting) -> Result<f64> {
    add_setting(stage, setting)?;
    let applied = stage.expect(1, &APPLY)?;
    let ended = unix_time();
    ensure!(
        applied.combined().contains(setting.error_message),
        "'{}' is not in the output: {}",
        setting.error_message,
        applied.describe()
    );
    ensure!(!applied.combined().contains("not idempotent"), "{}", applied.describe());
    // The run has ended, so the cluster must already be healthy.
    stage.cluster()?.wait_healthy(&HOSTS, seconds(5))?;
    let (mut first_restart, mut steps) = (ended, Vec::new());
    for line in newest_journal(stage)?.lines() {
        let record = parse_json(line)?;
        let step_ids = record["steps"].as_array().into_iter().flatten().filter_map(|step| step.as_str());
        // Starting the failed member again after the rollback does not count as another restart.
        let step_ids = step_ids.filter(|step| !step.contains("/revive:"));
        let restarted = restart_order(&step_ids.map(str::to_owned).collect::<Vec<_>>());
        if let (false, Some(time)) = (restarted.is_empty(), record["time"].as_f64()) {
            first_restart = first_restart.min(time);
        }
        steps.extend(restarted);
    }
    ensure!(
        steps.len() == setting.restarted_members,
        "{steps:?} were restarted, not {}",
        setting.restarted_members
    );
    let took = ended - first_restart;
    ensure!(took <= MAX_RECOVERY_SECS, "well after {took:.0} s: {}", applied.describe());
    ensure_config_clean(stage)?;
    remove_setting(stage, setting)?;
    stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    Ok(took)
}

/// Checks that Patroni's configuration in etcd contains neither a fatal setting nor rollback data.
fn ensure_config_clean(stage: &Stage) -> Result {
    let config = stage.lab.sh("node1", "patronictl -c /etc/patroni/config.yml show-config")?;
    for leftover in ["hacluster:", "pg_cron", "max_connections: 50", "huge_pages", "unix_socket_permissions"]
    {
        ensure!(!config.contains(leftover), "{leftover} is left in Patroni's configuration:\n{config}");
    }
    Ok(())
}

/// Cuts the power of all hosts and kills `apply` when the first member restarts, and checks that
/// the next apply repairs the cluster.
///
/// If `keeps_setting` is true, the fatal setting stays in the inventory for that apply. Returns the
/// seconds from boot until the cluster was healthy.
fn recover_from_power_cut(stage: &mut Stage, keeps_setting: bool) -> Result<f64> {
    let inserter = Inserter::start(stage)?;
    add_setting(stage, &FAILS_TO_START)?;
    let before = newest_journal(stage)?;
    let run = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()?;
    wait_for("the first restart", seconds(150), POLL_INTERVAL, || {
        let journal = newest_journal(stage)?;
        ensure!(journal != before && journal.contains("/patroni_restart:"), "no member restarts yet");
        Ok(())
    })?;
    stage.lab.control(&[&["kill"], &HOSTS[..]].concat())?;
    signal("KILL", stage.workdir.find_pid("apply")?)?;
    run.wait()?;
    if !keeps_setting {
        remove_setting(stage, &FAILS_TO_START)?;
    }
    let boot = Instant::now();
    stage.lab.control(&[&["boot"], &HOSTS[..]].concat())?;
    let run = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()?;
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    let took = boot.elapsed().as_secs_f64();
    let applied = run.wait()?;
    ensure!(took <= MAX_RECOVERY_SECS, "well {took:.0} s after the boot: {}", applied.describe());
    // If the setting is still in the inventory, the apply tries it and rolls it back again.
    ensure!(applied.status == i32::from(keeps_setting), "{}", applied.describe());
    if keeps_setting {
        remove_setting(stage, &FAILS_TO_START)?;
        stage.expect(0, &APPLY)?;
    }
    ensure_config_clean(stage)?;
    stage.expect_converged()?;
    inserter.wait_acks(unix_time(), 10, seconds(20))?;
    let (lost, _) = inserter.finish()?.lost(unix_time());
    ensure!(lost == 0, "{lost} acknowledged rows are lost by the power cut");
    Ok(took)
}

/// Uses `patronictl` to set a value with which PostgreSQL cannot run, and restarts a replica, which
/// fails. The replica can start only after `apply` has removed the setting.
fn repair_manual_setting(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    cluster.wait_healthy(&HOSTS, seconds(90))?;
    let leader = cluster.leader("node1")?;
    let standby = HOSTS.into_iter().find(|host| *host != leader).ok_or("no standby")?;
    let ctl = "patronictl -c /etc/patroni/config.yml";
    let edit = format!("{ctl} edit-config --force -p shared_preload_libraries=pg_cron");
    let restart = format!("{edit} && sleep 12 && {{ {ctl} restart --force cold {standby} || :; }}");
    stage.lab.sh(standby, &restart)?;
    wait_for("the member that died", seconds(30), POLL_INTERVAL, || {
        let members = cluster.members(&leader)?;
        ensure!(members.iter().any(|m| m.name == standby && m.state != "streaming"), "it runs still");
        Ok(())
    })?;
    let applied = stage.expect(0, &APPLY)?;
    cluster.wait_healthy(&HOSTS, seconds(5))?;
    ensure_config_clean(stage)?;
    stage.expect_converged()?;
    Ok(format!("{standby} died; all healthy after one apply of {:.0} s", applied.took.as_secs_f64()))
}
