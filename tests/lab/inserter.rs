//! Simulates an application that writes continuously, and measures its downtime and data loss.

use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::command::{Result, Running, ensure, wait_for};
use crate::lab::{root, seconds};
use crate::product::read;
use crate::sql::Sql;
use crate::stage::Stage;

/// The maximum number of inserts in one run: 30 minutes at ten inserts per second.
const MOST: u64 = 18_000;

/// The statement that an inserter repeats, and the SQL that creates the tables for it.
#[derive(Debug, Clone, Copy)]
pub struct Work {
    tables: &'static str,
    statement: &'static str,
    /// A query that counts the rows that violate the workload's invariant.
    pub wrong: &'static str,
    /// The time in seconds after which an acknowledgement is ignored.
    patience: u32,
}

const ROWS: Work =
    Work { tables: "", statement: "insert into drill (id) values (%(id)s)", wrong: "select 0", patience: 3 };

/// The number of lists in the `history` table of the bank workload.
pub const LISTS: u64 = 7;

/// A workload in which each transaction inserts a row, transfers money between two accounts and
/// appends the row's ID to a list.
pub const BANK: Work = Work {
    tables: "create table if not exists account (number int primary key, balance int not null default 0);
        create table if not exists history (number int primary key, ids bigint[] not null default '{}');
        insert into account select generate_series(0, 6) on conflict do nothing;
        insert into history select generate_series(0, 6) on conflict do nothing",
    statement: "with row as (insert into drill (id) values (%(id)s) returning id), moved as (update account
        set balance = balance + case number when id %% 7 then -1 else 1 end from row where number in (id %% 7, (id + 3) %% 7))
        update history set ids = ids || %(id)s::bigint where number = %(id)s %% 7 returning cardinality(ids)",
    wrong: "select count(*) from account where balance <> (select count(*) filter (where (id + 3) % 7 = number)
        - count(*) filter (where id % 7 = number) from drill where id >= 10000)",
    ..ROWS
};

/// Returns the current time in seconds since the Unix epoch, the format of the inserter's
/// timestamps.
pub fn clock() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0.0, |d| d.as_secs_f64())
}

/// A background client that inserts a row every 100 ms, each over a new connection.
#[derive(Debug)]
pub struct Inserter {
    running: Running,
    sql: Sql,
    stop: Stop,
    acks: PathBuf,
}

/// Creates the stop file of a background client when dropped, so that the client also exits if the
/// drill fails.
#[derive(Debug)]
pub struct Stop(pub PathBuf);

impl Drop for Stop {
    fn drop(&mut self) {
        let _ = fs::write(&self.0, "");
    }
}

/// An insert that the server acknowledged.
#[derive(Debug, Clone, Copy)]
pub struct Ack {
    pub id: u64,
    /// The Unix time at which the insert was acknowledged.
    pub at: f64,
    pub asked: f64,
    /// The position of the row in its list, starting at 1, or 0 if the workload has no lists.
    pub place: usize,
}

/// The inserts that were acknowledged, and the rows that the table contained at the end.
#[derive(Debug)]
pub struct Log {
    acks: Vec<Ack>,
    present: Vec<u64>,
}

impl Inserter {
    /// Starts inserting as the superuser and waits for the first acknowledgements.
    pub fn start(stage: &Stage) -> Result<Self> {
        Self::start_as(stage, stage.sql()?)
    }

    /// Starts the `BANK` workload as the superuser and waits for the first acknowledgements.
    pub fn start_bank(stage: &Stage) -> Result<Self> {
        Self::begin(stage, stage.sql()?, BANK)
    }

    /// Starts inserting with the given client and waits for the first acknowledgements.
    pub fn start_as(stage: &Stage, sql: Sql) -> Result<Self> {
        Self::begin(stage, sql, ROWS)
    }

    /// Like `start_as`, but with a timeout that outlasts the longest pause of a connection pool, so
    /// that slow acknowledgements are counted.
    pub fn start_patient(stage: &Stage, sql: Sql) -> Result<Self> {
        Self::begin(stage, sql, Work { patience: 20, ..ROWS })
    }

    fn begin(stage: &Stage, sql: Sql, work: Work) -> Result<Self> {
        // Retry because the VIP may be moving to a new leader, or writes may be waiting for a
        // standby that has just gone down.
        let first = "create table if not exists drill (id bigint primary key);
            insert into drill select coalesce(max(id), 0) + 1 from drill";
        wait_for("a first write through the address", seconds(45), seconds(1), || sql.run(first).map(drop))?;
        sql.run(work.tables)?;
        let first: u64 =
            sql.run("select coalesce(max(id), 0) + 10000 from drill")?.parse().map_err(|_| "no number")?;
        let (stop, acks) = (stage.folder.path("stop"), stage.folder.path("acks"));
        // Acknowledgements from an earlier drill must not count for this run.
        for old in [&stop, &acks] {
            let _ = fs::remove_file(old);
        }
        let script = root().join("tests/lab/inserter.py");
        let command = format!(
            "exec /usr/bin/python3 '{}' '{}' {first} {MOST} >'{}'",
            script.display(),
            stop.display(),
            acks.display()
        );
        let call = stage.lab.inside(seconds(MOST / 10 + 20), &["bash", "-c", &command]);
        let call = call.env("TARGET", sql.target("verify-full")).env("PGPASSFILE", &sql.passwords);
        let call = call.env("STATEMENT", work.statement).env("PATIENCE", work.patience.to_string());
        let inserter = Self { running: call.start()?, sql, stop: Stop(stop), acks };
        inserter.wait_acks(0.0, 10, seconds(20))?;
        Ok(inserter)
    }

    /// Waits for `count` acknowledgements after the Unix time `since`.
    pub fn wait_acks(&self, since: f64, count: usize, limit: Duration) -> Result {
        let start = Instant::now();
        while acks(&self.acks).iter().filter(|a| a.at > since).count() < count {
            ensure!(start.elapsed() < limit, "no {count} writes within {} s", limit.as_secs());
            sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    /// Stops the inserter and reads the rows that the table contains.
    pub fn finish(self) -> Result<Log> {
        drop(self.stop);
        self.running.wait()?;
        let present = self.sql.run("select id from drill")?;
        let present = present.lines().filter_map(|l| l.parse().ok()).collect();
        Ok(Log { acks: acks(&self.acks), present })
    }
}

fn acks(path: &std::path::Path) -> Vec<Ack> {
    let parse = |line: &str| {
        let mut words = line.split(' ');
        let (id, at) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        Some(Ack { id, at, asked: words.next()?.parse().ok()?, place: words.next()?.parse().ok()? })
    };
    let mut acks: Vec<Ack> = read(path).unwrap_or_default().lines().filter_map(parse).collect();
    acks.sort_by(|a, b| a.at.total_cmp(&b.at));
    acks
}

impl Log {
    pub fn acks(&self) -> &[Ack] {
        &self.acks
    }

    pub fn acked(&self) -> usize {
        self.acks.len()
    }

    /// Returns the number of inserts that failed or timed out, counted as gaps in the acknowledged
    /// IDs.
    pub fn failed(&self) -> u64 {
        let mut ids: Vec<u64> = self.acks.iter().map(|ack| ack.id).collect();
        ids.sort_unstable();
        ids.windows(2).map(|pair| pair[1] - pair[0] - 1).sum()
    }

    /// Returns the longest time in seconds between two acknowledgements, from the Unix time `since`
    /// on. Fails unless there are at least five acknowledgements both before and after `since`.
    pub fn gap(&self, since: f64) -> Result<f64> {
        let before = self.acks.iter().filter(|ack| ack.at <= since).count();
        let after = self.acks.len() - before;
        ensure!(
            before >= 5 && after >= 5,
            "{before} writes before the cut and {after} after it: too few to measure"
        );
        let pairs = self.acks.iter().zip(self.acks.iter().skip(1));
        Ok(pairs.filter(|(_, next)| next.at > since).map(|(one, next)| next.at - one.at).fold(0.0, f64::max))
    }

    /// Returns the number of acknowledged inserts that are missing from the table, and how many
    /// seconds before `fault_time` the oldest of them was acknowledged. With asynchronous
    /// replication, the most recent inserts can be lost.
    pub fn lost(&self, cut: f64) -> (usize, f64) {
        let present: std::collections::HashSet<u64> = self.present.iter().copied().collect();
        let lost: Vec<&Ack> = self.acks.iter().filter(|a| !present.contains(&a.id)).collect();
        (lost.len(), lost.iter().map(|a| cut - a.at).fold(0.0, f64::max))
    }
}
