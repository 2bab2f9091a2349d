//! The backup drills: a point-in-time recovery test, and a test that verification detects a corrupt
//! backup.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use tokio::time::sleep;

use super::scenario::DrillScenario;
use crate::cmd::drill::args::Fault;
use crate::component::patroni::operations::drill;
use crate::component::pgbackrest::{
    MaintenanceResult, archive_wal_script, corrupt_backup_script, rows_at_restore_point_script,
};
use crate::connection::unlocked_hosts::UnlockedHosts;
use crate::exec::Listener;
use crate::report::drill::{DrillCheck, DrillTimeline};
use crate::report::error::Failure;
use crate::report::text::pluralize;

/// The timeout for reading or restoring a backup, long enough for terabytes over a slow link.
const BACKUP_TIMEOUT: Duration = Duration::from_hours(48);
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);
/// How long rows are written before the restore point, and again after it.
const WRITE_PERIOD: Duration = Duration::from_secs(8);
/// The longest time, in seconds, from the start of a write to its acknowledgement.
const MAX_WRITE_SECONDS: f64 = 5.0;

/// Runs the backup test of the scenario, or returns `None` if its fault does not involve backups.
pub(crate) async fn run_backup_test(
    hosts: &UnlockedHosts,
    listener: &Listener,
    scenario: &DrillScenario<'_>,
) -> Result<Option<DrillCheck>, Failure> {
    Ok(match scenario.fault {
        Fault::CorruptBackup => Some(test_corruption_detection(hosts, scenario).await?),
        Fault::RestorePitr => Some(test_point_in_time_recovery(hosts, listener, scenario).await?),
        _ => None,
    })
}

/// Simulates a corrupt backup and checks that verification reports it.
///
/// The script prints the backup's label on the first line, followed by the verification results.
async fn test_corruption_detection(
    hosts: &UnlockedHosts,
    scenario: &DrillScenario<'_>,
) -> Result<DrillCheck, Failure> {
    let (dir, name) = scenario.repository_and_stanza();
    let output = hosts
        .run_checked(&scenario.targets[0].name, &corrupt_backup_script(&dir, &name), BACKUP_TIMEOUT)
        .await?;
    let (backup, found) = output.split_once('\n').unwrap_or((&output, ""));
    Ok(assess_detection(backup, &MaintenanceResult::parse(found)))
}

fn assess_detection(backup: &str, found: &[MaintenanceResult]) -> DrillCheck {
    let problem = found.iter().flat_map(|result| &result.messages).find(|line| line.contains(backup));
    let summary = match problem {
        Some(problem) => format!("Backup verification detected the corruption: {problem}."),
        None => format!("Backup verification did not detect that {backup} is corrupt."),
    };
    DrillCheck { has_passed: problem.is_some(), message: summary }
}

/// Creates a restore point while rows are being written, restores to it, and checks the rows.
async fn test_point_in_time_recovery(
    hosts: &UnlockedHosts,
    listener: &Listener,
    scenario: &DrillScenario<'_>,
) -> Result<DrillCheck, Failure> {
    let (leader, port) = (&scenario.leader.name, scenario.port());
    let point = format!("hacluster_drill_{}", jiff::Timestamp::now().as_second());
    sleep(WRITE_PERIOD).await;
    let from = listener.elapsed_seconds();
    hosts
        .run_checked(
            leader,
            &drill::sql_command(&format!("select pg_create_restore_point('{point}')"), port),
            COMMAND_TIMEOUT,
        )
        .await?;
    let to = listener.elapsed_seconds();
    sleep(WRITE_PERIOD).await;
    hosts.run_checked(leader, &archive_wal_script(port), COMMAND_TIMEOUT).await?;
    let (host, started) = (&scenario.targets[0].name, Instant::now());
    let output =
        hosts.run_checked(host, &rows_at_restore_point_script(&point, port + 10), BACKUP_TIMEOUT).await?;
    let restored = output.lines().filter_map(|line| line.parse().ok()).collect();
    let timeline = DrillTimeline::from_lines(&listener.lines(), listener.elapsed_seconds());
    Ok(assess_restore(host, &timeline, (from, to), &restored, started.elapsed().as_secs()))
}

/// Checks that the restore has every row acknowledged before the restore point, and none whose
/// write began after it.
fn assess_restore(
    host: &str,
    timeline: &DrillTimeline,
    point: (f64, f64),
    restored: &HashSet<u64>,
    seconds: u64,
) -> DrillCheck {
    let before: Vec<u64> = timeline.rows_acknowledged_between(0.0, point.0).collect();
    let lost = before.iter().filter(|number| !restored.contains(number)).count();
    let later = timeline
        .rows_acknowledged_between(point.1 + MAX_WRITE_SECONDS, f64::MAX)
        .filter(|number| restored.contains(number))
        .count();
    let expected = before.len();
    let summary = match (lost, later) {
        _ if expected == 0 => "No rows were written before the restore point.".to_owned(),
        (0, 0) => {
            format!(
                "Restored all {expected} rows up to the restore point, and no later rows, on {host} in {seconds} s."
            )
        }
        (0, later) => format!(
            "The restore on {host} includes {} from after the restore point.",
            pluralize(later, "row")
        ),
        (lost, _) => {
            format!("The restore on {host} lacks {lost} of the {expected} rows up to the restore point.")
        }
    };
    DrillCheck { has_passed: expected > 0 && lost + later == 0, message: summary }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::ReceivedLine;

    #[test]
    fn restore_must_have_all_earlier_rows_and_no_later_ones() {
        let write_at =
            |at: u32| ReceivedLine { host: "a".into(), at: f64::from(at), line: format!("W {at}") };
        let timeline = DrillTimeline::from_lines(&(0..30).map(write_at).collect::<Vec<_>>(), 30.0);
        let passes = |restored: &[u64]| {
            assess_restore("node2", &timeline, (10.0, 11.0), &restored.iter().copied().collect(), 7)
                .has_passed
        };
        let all: Vec<u64> = (0..10).collect();
        assert!(passes(&all) && passes(&[&all[..], &[12]].concat()), "one that was on its way may be there");
        assert!(!passes(&all[1..]) && !passes(&[&all[..], &[20]].concat()) && !passes(&[]));
        assert!(
            !assess_restore("node2", &DrillTimeline::default(), (10.0, 11.0), &HashSet::new(), 7).has_passed
        );
    }

    #[test]
    fn only_a_problem_in_the_corrupted_backup_counts() {
        let found = |problem: &str| MaintenanceResult::parse(&format!("shop:\nshop: {problem}\n"));
        assert!(assess_detection("2026F", &found("the backup 2026F is corrupt")).has_passed);
        assert!(!assess_detection("2026F", &found("the backup 2025F is corrupt")).has_passed);
        assert!(!assess_detection("2026F", &MaintenanceResult::parse("shop:\n")).has_passed);
    }
}
