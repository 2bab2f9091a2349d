//! Checks that acknowledged list appends are linearizable. Each append must be at the position that
//! the server returned, and after every append that was acknowledged before it was sent.

use crate::command::{Result, ensure};
use crate::inserter::{Ack, LISTS, Log};
use crate::sql::Sql;

/// Compares the acknowledged appends with the final lists in the database, and describes the first
/// anomaly, if any.
pub fn wrong(log: &Log, sql: &Sql) -> Result<Option<String>> {
    prove()?;
    let said = sql.run("select array_to_string(ids, ' ') from history order by number")?;
    let parse = |line: &str| line.split(' ').filter_map(|id| id.parse().ok()).collect();
    let lists: Vec<Vec<u64>> = said.lines().map(parse).collect();
    ensure!(lists.len() as u64 == LISTS, "{} lists are there", lists.len());
    Ok(first_wrong(log.acks(), &lists))
}

fn first_wrong(acks: &[Ack], lists: &[Vec<u64>]) -> Option<String> {
    lists.iter().zip(0_u64..).find_map(|(list, number)| {
        let mut told: Vec<&Ack> = acks.iter().filter(|ack| ack.id % LISTS == number).collect();
        told.sort_by_key(|ack| ack.place);
        let moved = |ack: &&&Ack| ack.place.checked_sub(1).and_then(|at| list.get(at)) != Some(&ack.id);
        if let Some(ack) = told.iter().find(moved) {
            return Some(format!("{} was said to be number {} of its list, and is not", ack.id, ack.place));
        }
        // The earliest acknowledgement time among the appends that come later in the list.
        let mut answered = f64::INFINITY;
        told.iter().rev().find_map(|ack| {
            let late = answered < ack.asked;
            answered = answered.min(ack.at);
            late.then(|| format!("{} comes before one that was answered before it was asked for", ack.id))
        })
    })
}

/// Verifies that the checker accepts a valid history and detects both a lost and a reordered
/// append.
fn prove() -> Result {
    let ack = |id, asked, at, place| Ack { id, at, asked, place };
    let (first, second) = (ack(0, 1.0, 2.0, 1), ack(7, 3.0, 4.0, 2));
    let right = first_wrong(&[first, second], &[vec![0, 7]]);
    ensure!(right.is_none(), "a right history is called wrong: {right:?}");
    let lost = first_wrong(&[first, second], &[vec![7]]);
    let swapped = first_wrong(&[ack(0, 1.0, 2.0, 2), ack(7, 3.0, 4.0, 1)], &[vec![7, 0]]);
    ensure!(lost.is_some() && swapped.is_some(), "a wrong history is called right: {lost:?}, {swapped:?}");
    Ok(())
}
