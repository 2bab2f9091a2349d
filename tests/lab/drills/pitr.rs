//! Drill for the precision of point-in-time recovery.
//!
//! It restores 20 random points of a busy workload, each beside the live data.

use std::time::Instant;

use super::restored::{first_backup, sql};
use crate::command::{Result, ensure};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "any-moment",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "20 moments by lot: every row up to then and none after it, no transaction by half",
    run: any_moment,
}];

const MOMENTS: u32 = 1000;
/// The file on the primary that lists the recovery targets of each point, one point per line.
const NAMES: &str = "/var/tmp/moments";

/// A script that inserts one row per recovery point while `pgbench` runs.
///
/// It records four equivalent targets for each point: transaction id, restore point, LSN and time.
const WORK: &str = r#"set -e; cd /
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
const READ: &str = r"select count(*), max(id),
    (select sum(abalance) from pgbench_accounts) = (select sum(tbalance) from pgbench_tellers)
    and (select sum(bbalance) from pgbench_branches) = (select coalesce(sum(delta), 0) from pgbench_history)
    and (select sum(bbalance) from pgbench_branches) = (select sum(abalance) from pgbench_accounts) from written";

fn any_moment(stage: &mut Stage) -> Result<String> {
    stage.folder.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    first_backup(stage)?;
    sql(stage, "create table written (id int)")?;
    let leader = stage.cluster()?.leader("node1")?;
    stage.lab.sh(&leader, &WORK.replace("MOMENTS", &MOMENTS.to_string()).replace("NAMES", NAMES))?;

    // Recovery reaches a time target only if a later transaction exists.
    sql(stage, "create table afterwards ()")?;

    let drawn = stage.lab.sh(&leader, &format!("cat -n {NAMES} | shuf -n 20"))?;
    let mut took = Vec::new();
    for (at, line) in drawn.lines().enumerate() {
        let (moment, names) = line.trim().split_once('\t').ok_or(line)?;
        let name = names.split('|').nth(at % 4).ok_or(line)?;
        let start = Instant::now();
        let said = stage.expect(0, &["restore", name, "--beside"])?.stdout;
        took.push(start.elapsed().as_secs_f64());
        let host = said.split_whitespace().next().unwrap_or_default();
        let read = format!("cd / && runuser -u postgres -- psql -p 5442 -qAtX <<'END'\n{READ}\nEND");
        let found = stage.lab.sh(host, &read)?;
        ensure!(found.trim() == format!("{moment}|{moment}|t"), "moment {moment}, by {name:?}, has {found}");
    }
    took.sort_by(f64::total_cmp);
    stage.figure("until a moment stands beside the data", took[took.len() / 2]);
    Ok(format!(
        "20 of 20 of {MOMENTS} moments exact, by name, place, time and transaction; {:.1} s, {:.1} to {:.1}",
        took[took.len() / 2],
        took[0],
        took[took.len() - 1]
    ))
}
