//! Checks that acknowledged list appends are linearizable. Each append must be at the position that
//! the server returned, and after every append that was acknowledged before it was sent.

use crate::command::{Result, ensure};
use crate::inserter::{Ack, HISTORY_LISTS, WriteLog};
use crate::sql::SqlClient;

/// Compares the acknowledged appends with the final lists in the database, and describes the first
/// anomaly, if any.
pub fn find_anomaly(log: &WriteLog, sql: &SqlClient) -> Result<Option<String>> {
    self_test()?;
    let output = sql.run("select array_to_string(ids, ' ') from history order by number")?;
    let parse = |line: &str| line.split(' ').filter_map(|id| id.parse().ok()).collect();
    let lists: Vec<Vec<u64>> = output.lines().map(parse).collect();
    ensure!(lists.len() as u64 == HISTORY_LISTS, "{} lists are there", lists.len());
    Ok(first_anomaly(log.acks(), &lists))
}

fn first_anomaly(acks: &[Ack], lists: &[Vec<u64>]) -> Option<String> {
    lists.iter().zip(0_u64..).find_map(|(list, number)| {
        let mut appends: Vec<&Ack> = acks.iter().filter(|ack| ack.id % HISTORY_LISTS == number).collect();
        appends.sort_by_key(|ack| ack.position);
        let is_misplaced =
            |ack: &&&Ack| ack.position.checked_sub(1).and_then(|at| list.get(at)) != Some(&ack.id);
        if let Some(ack) = appends.iter().find(is_misplaced) {
            return Some(format!(
                "{} was acknowledged at position {} of its list, but is not there",
                ack.id, ack.position
            ));
        }
        // The earliest acknowledgement time among the appends that come later in the list.
        let mut earliest_ack = f64::INFINITY;
        appends.iter().rev().find_map(|ack| {
            let is_reordered = earliest_ack < ack.sent_at;
            earliest_ack = earliest_ack.min(ack.acked_at);
            is_reordered.then(|| format!("{} comes before one that was answered before it was sent", ack.id))
        })
    })
}

/// Verifies that the checker accepts a valid history and detects both a lost and a reordered
/// append.
fn self_test() -> Result {
    let ack = |id, sent_at, at, position| Ack { id, acked_at: at, sent_at, position };
    let (first, second) = (ack(0, 1.0, 2.0, 1), ack(7, 3.0, 4.0, 2));
    let valid = first_anomaly(&[first, second], &[vec![0, 7]]);
    ensure!(valid.is_none(), "a right history is called wrong: {valid:?}");
    let lost = first_anomaly(&[first, second], &[vec![7]]);
    let swapped = first_anomaly(&[ack(0, 1.0, 2.0, 2), ack(7, 3.0, 4.0, 1)], &[vec![7, 0]]);
    ensure!(lost.is_some() && swapped.is_some(), "a wrong history is called right: {lost:?}, {swapped:?}");
    Ok(())
}
