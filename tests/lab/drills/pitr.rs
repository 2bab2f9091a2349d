//! Drill for the precision of point-in-time recovery.
//!
//! It restores random points of a busy workload, each beside the live data.

use std::time::Instant;

use super::restored::query_primary;
use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::{Tier, unless_soaking};

pub const DRILLS: &[Drill] = &[Drill {
    name: "point-in-time",
    cases: &[],
    tier: Tier::Repeated,
    start_state: StartState::Backups,
    modifies_hosts: true,
    expected: "random targets: every earlier row, no later row, no partial transaction",
    run: restore_random_points,
}];

const RECOVERY_POINTS: u32 = 1000;
/// The file on the primary that lists the recovery targets of each point, one point per line.
const TARGETS_FILE: &str = "/var/tmp/moments";

/// A script that inserts one row per recovery point while `pgbench` runs.
///
/// It records four equivalent targets for each point: transaction id, restore point, LSN and time.
const WORKLOAD: &str = r#"set -e; cd /
bank() { runuser -u postgres -- /usr/lib/postgresql/17/bin/pgbench -q "$@" postgres; }
bank -i -s 1 2>/dev/null
bank -n -c 4 -T 75 >/dev/null 2>&1 &
for moment in $(seq MOMENTS); do
    echo "insert into written values ($moment) returning 'xid:' || xmin;
        select 'moment $moment', pg_create_restore_point('moment $moment'), to_char(clock_timestamp() at time zone 'utc', 'YYYY-MM-DD HH24:MI:SS.US+00');
        select pg_sleep(0.04);"
done | runuser -u postgres -- psql -qAtX -P null= | grep . | paste -d '|' - - >NAMES
wait"#;

/// A query for the restored rows that also checks that the balances of all `pgbench` tables agree.
const CONSISTENCY_QUERY: &str = r"select count(*), max(id),
    (select sum(abalance) from pgbench_accounts) = (select sum(tbalance) from pgbench_tellers)
    and (select sum(bbalance) from pgbench_branches) = (select coalesce(sum(delta), 0) from pgbench_history)
    and (select sum(bbalance) from pgbench_branches) = (select sum(abalance) from pgbench_accounts) from written";

fn restore_random_points(stage: &mut Stage) -> Result<String> {
    query_primary(stage, "create table written (id int)")?;
    let leader = stage.cluster()?.leader("node1")?;
    stage.lab.sh(
        &leader,
        &WORKLOAD.replace("MOMENTS", &RECOVERY_POINTS.to_string()).replace("NAMES", TARGETS_FILE),
    )?;

    // Commit one more transaction, because recovery reaches a time target only if a later commit exists.
    query_primary(stage, "create table afterwards ()")?;

    // The full tier restores to each of the four kinds of target once.
    let count = unless_soaking(4, 20);
    let sample = stage.lab.sh(&leader, &format!("cat -n {TARGETS_FILE} | shuf -n {count}"))?;
    let mut durations = Vec::new();
    for (index, line) in sample.lines().enumerate() {
        let (point, targets) = line.trim().split_once('\t').ok_or(line)?;
        let target = targets.split('|').nth(index % 4).ok_or(line)?;
        let start = Instant::now();
        let output = stage.expect(0, &["restore", target, "--clone"])?.stdout;
        durations.push(start.elapsed().as_secs_f64());
        let host = output.split_whitespace().next().unwrap_or_default();
        let script =
            format!("cd / && runuser -u postgres -- psql -p 5442 -qAtX <<'END'\n{CONSISTENCY_QUERY}\nEND");
        let found = stage.lab.sh(host, &script)?;
        ensure!(found.trim() == format!("{point}|{point}|t"), "moment {point}, by {target:?}, has {found}");
    }
    durations.sort_by(f64::total_cmp);
    stage.record_measurement("temporary instance restore time", durations[durations.len() / 2]);
    Ok(format!(
        "{count} of {RECOVERY_POINTS} moments exact, by name, place, time and transaction; {:.1} s, {:.1} to {:.1}",
        durations[durations.len() / 2],
        durations[0],
        durations[durations.len() - 1]
    ))
}
