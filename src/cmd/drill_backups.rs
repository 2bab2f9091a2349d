//! The backup drills: a point-in-time recovery test, and a test that verification detects a corrupt
//! backup.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use tokio::time::sleep;

use super::free_hosts::FreeHosts;
use super::scenario::Scenario;
use crate::cli::Fault;
use crate::component::patroni::drill;
use crate::component::pgbackrest::{Care, hand_over, rows_at, spoiled};
use crate::error::Failure;
use crate::exec::Listener;
use crate::report::drill::{Course, Proof};
use crate::report::page::count;

/// The timeout for reading or restoring a backup, long enough for terabytes over a slow link.
const COPY: Duration = Duration::from_hours(48);
const SHORT: Duration = Duration::from_mins(2);
/// How long rows are written before the restore point, and again after it.
const APART: Duration = Duration::from_secs(8);
/// The longest time, in seconds, from the start of a write to its acknowledgement.
const WRITE: f64 = 5.0;

/// Runs the backup test of the scenario, or returns `None` if its fault does not involve backups.
pub(super) async fn prove(
    hosts: &FreeHosts,
    listener: &Listener,
    scenario: &Scenario<'_>,
) -> Result<Option<Proof>, Failure> {
    Ok(match scenario.fault {
        Fault::CorruptBackup => Some(corrupt(hosts, scenario).await?),
        Fault::RestorePitr => Some(restore(hosts, listener, scenario).await?),
        _ => None,
    })
}

/// Simulates a corrupt backup and checks that verification reports it.
///
/// The script prints the backup's label on the first line, followed by the verification results.
async fn corrupt(hosts: &FreeHosts, scenario: &Scenario<'_>) -> Result<Proof, Failure> {
    let (folder, name) = scenario.backups();
    let said = hosts.run(&scenario.hit[0].name, &spoiled(&folder, &name), COPY).await?;
    let (backup, found) = said.split_once('\n').unwrap_or((&said, ""));
    Ok(noticed(backup, &Care::read(found)))
}

fn noticed(backup: &str, found: &[Care]) -> Proof {
    let told = found.iter().flat_map(|care| &care.told).find(|told| told.contains(backup));
    let says = match told {
        Some(told) => format!("Backup verification detected the corruption: {told}."),
        None => format!("Backup verification did not detect that {backup} is corrupt."),
    };
    Proof { holds: told.is_some(), says }
}

/// Creates a restore point while rows are being written, restores to it, and checks the rows.
async fn restore(hosts: &FreeHosts, listener: &Listener, scenario: &Scenario<'_>) -> Result<Proof, Failure> {
    let (leader, port) = (&scenario.leader.name, scenario.port());
    let point = format!("hacluster_drill_{}", jiff::Timestamp::now().as_second());
    sleep(APART).await;
    let from = listener.now();
    hosts
        .run(leader, &drill::sql(&format!("select pg_create_restore_point('{point}')"), port), SHORT)
        .await?;
    let to = listener.now();
    sleep(APART).await;
    hosts.run(leader, &hand_over(port), SHORT).await?;
    let (host, begun) = (&scenario.hit[0].name, Instant::now());
    let said = hosts.run(host, &rows_at(&point, port + 10), COPY).await?;
    let there = said.lines().filter_map(|line| line.parse().ok()).collect();
    let course = Course::of(&listener.said(), listener.now());
    Ok(came_back(host, &course, (from, to), &there, begun.elapsed().as_secs()))
}

/// Checks that the restore has every row acknowledged before the restore point, and none whose
/// write began after it.
fn came_back(host: &str, course: &Course, point: (f64, f64), there: &HashSet<u64>, took: u64) -> Proof {
    let before: Vec<u64> = course.numbers(0.0, point.0).collect();
    let lost = before.iter().filter(|number| !there.contains(number)).count();
    let later = course.numbers(point.1 + WRITE, f64::MAX).filter(|number| there.contains(number)).count();
    let all = before.len();
    let says = match (lost, later) {
        _ if all == 0 => "No rows were written before the restore point.".to_owned(),
        (0, 0) => {
            format!("Restored all {all} rows up to the restore point, and no later rows, on {host} in {took} s.")
        }
        (0, later) => format!("The restore on {host} includes {} from after the restore point.", count(later, "row")),
        (lost, _) => format!("The restore on {host} lacks {lost} of the {all} rows up to the restore point."),
    };
    Proof { holds: all > 0 && lost + later == 0, says }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::Said;

    #[test]
    fn all_of_that_moment_and_nothing_later() {
        let said = |at: u32| Said { host: "a".into(), at: f64::from(at), line: format!("W {at}") };
        let course = Course::of(&(0..30).map(said).collect::<Vec<_>>(), 30.0);
        let holds = |there: &[u64]| {
            came_back("node2", &course, (10.0, 11.0), &there.iter().copied().collect(), 7).holds
        };
        let all: Vec<u64> = (0..10).collect();
        assert!(holds(&all) && holds(&[&all[..], &[12]].concat()), "one that was on its way may be there");
        assert!(!holds(&all[1..]) && !holds(&[&all[..], &[20]].concat()) && !holds(&[]));
        assert!(!came_back("node2", &Course::default(), (10.0, 11.0), &HashSet::new(), 7).holds);
    }

    #[test]
    fn only_a_word_about_that_backup_counts() {
        let found = |told: &str| Care::read(&format!("shop:\nshop: {told}\n"));
        assert!(noticed("2026F", &found("the backup 2026F is not as it was written")).holds);
        assert!(!noticed("2026F", &found("the backup 2025F is not as it was written")).holds);
        assert!(!noticed("2026F", &Care::read("shop:\n")).holds);
    }
}
