//! Owns an application that writes all the time, and what it lost.
//! Must not know why it had to wait.

use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::command::{Result, Running, ensure, wait_for};
use crate::lab::{root, seconds};
use crate::product::read;
use crate::sql::Sql;
use crate::stage::Stage;

/// Inserts a run may make at most: ten minutes of them.
const MOST: u64 = 18_000;

/// What is written, and what must be there before.
#[derive(Debug, Clone, Copy)]
pub struct Work {
    tables: &'static str,
    statement: &'static str,
    /// Counts what does not agree.
    pub wrong: &'static str,
    /// Seconds after which an answer counts no more.
    patience: u32,
}

const ROWS: Work =
    Work { tables: "", statement: "insert into drill (id) values (%(id)s)", wrong: "select 0", patience: 3 };

/// Lists of a bank's history.
pub const LISTS: u64 = 7;

/// With each row money goes from one account to another, and the row is appended to a list:
/// all of it or nothing.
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

/// Seconds since the epoch, as the inserter prints them.
pub fn clock() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0.0, |d| d.as_secs_f64())
}

/// An inserter at work.
#[derive(Debug)]
pub struct Inserter {
    running: Running,
    sql: Sql,
    stop: Stop,
    acks: PathBuf,
}

/// The file that ends it, also when whoever started it has failed.
#[derive(Debug)]
pub struct Stop(pub PathBuf);

impl Drop for Stop {
    fn drop(&mut self) {
        let _ = fs::write(&self.0, "");
    }
}

/// One acknowledged insert.
#[derive(Debug, Clone, Copy)]
pub struct Ack {
    pub id: u64,
    /// When it was answered.
    pub at: f64,
    pub asked: f64,
    /// Which one of its list it is, from 1; 0 without lists.
    pub place: usize,
}

/// What an inserter saw.
#[derive(Debug)]
pub struct Log {
    acks: Vec<Ack>,
    present: Vec<u64>,
}

impl Inserter {
    /// Starts it and waits for its first answers.
    pub fn start(stage: &Stage) -> Result<Self> {
        Self::start_as(stage, stage.sql()?)
    }

    /// The same with accounts beside the rows.
    pub fn start_bank(stage: &Stage) -> Result<Self> {
        Self::begin(stage, stage.sql()?, BANK)
    }

    /// As somebody else than the superuser.
    pub fn start_as(stage: &Stage, sql: Sql) -> Result<Self> {
        Self::begin(stage, sql, ROWS)
    }

    /// The same for a client that waits out the longest pause of a pool: it misses no slow answer.
    pub fn start_patient(stage: &Stage, sql: Sql) -> Result<Self> {
        Self::begin(stage, sql, Work { patience: 20, ..ROWS })
    }

    fn begin(stage: &Stage, sql: Sql, work: Work) -> Result<Self> {
        // The address may be on its way to a leader of this very moment, or writes wait
        // for a standby that has just gone.
        let first = "create table if not exists drill (id bigint primary key);
            insert into drill select coalesce(max(id), 0) + 1 from drill";
        wait_for("a first write through the address", seconds(45), seconds(1), || sql.run(first).map(drop))?;
        sql.run(work.tables)?;
        let first: u64 =
            sql.run("select coalesce(max(id), 0) + 10000 from drill")?.parse().map_err(|_| "no number")?;
        let (stop, acks) = (stage.folder.path("stop"), stage.folder.path("acks"));
        // An earlier drill's answers must not pass for this one's first.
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

    /// Waits for `count` answers after the time `since`.
    pub fn wait_acks(&self, since: f64, count: usize, limit: Duration) -> Result {
        let start = Instant::now();
        while acks(&self.acks).iter().filter(|a| a.at > since).count() < count {
            ensure!(start.elapsed() < limit, "no {count} writes within {} s", limit.as_secs());
            sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    /// Stops it and reads what is in the table.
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

    /// Inserts that met an error or waited too long: their numbers are missing among the answers.
    pub fn failed(&self) -> u64 {
        let mut ids: Vec<u64> = self.acks.iter().map(|ack| ack.id).collect();
        ids.sort_unstable();
        ids.windows(2).map(|pair| pair[1] - pair[0] - 1).sum()
    }

    /// The longest time between two answers from `since` on. Without answers on
    /// both sides of it nothing was measured.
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

    /// Acknowledged inserts that are gone: how many, and how long before the
    /// time `cut` the oldest of them was acknowledged. Replication is
    /// asynchronous, so those of the last moment may be.
    pub fn lost(&self, cut: f64) -> (usize, f64) {
        let present: std::collections::HashSet<u64> = self.present.iter().copied().collect();
        let lost: Vec<&Ack> = self.acks.iter().filter(|a| !present.contains(&a.id)).collect();
        (lost.len(), lost.iter().map(|a| cut - a.at).fold(0.0, f64::max))
    }
}
