//! Simulates an application that writes continuously, and measures its downtime and data loss.

use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::command::{Result, RunningCommand, ensure, wait_for};
use crate::lab::{repository_root, seconds};
use crate::operator_dir::read;
use crate::sql::SqlClient;
use crate::stage::Stage;

/// The maximum number of inserts in one run: 30 minutes at ten inserts per second.
const MAX_INSERTS: u64 = 18_000;

/// Creates a role whose password is its name, hashed with one SCRAM iteration. With the default of 4096, ten logins a
/// second would take a third of a core from the cluster.
const CREATE_WRITER: &str = "do $role$ begin create role drill_writer login in role pg_read_all_data, pg_write_all_data
    password 'SCRAM-SHA-256$1:bGFi$4whtuyvlKwv/WkgDZmdBwK0a0++Q16szOpL+CIwoA0Y=:RHDVNcxY3OnBU3VJE2EGXjkLYFXQ3LT5Sbq3Kojb6Z4=';
    exception when duplicate_object then null; end $role$";

/// The statement that an inserter repeats, and the SQL that creates the tables for it.
#[derive(Debug, Clone, Copy)]
pub struct Workload {
    setup_sql: &'static str,
    statement: &'static str,
    /// A query that counts the rows that violate the workload's invariant.
    pub violations_query: &'static str,
    /// The timeout of one insert in seconds. An insert that is acknowledged later counts as failed.
    timeout_seconds: u32,
    reuses_connections: bool,
    /// Whether the inserts come from the role of `CREATE_WRITER`, instead of the client that creates the tables.
    has_own_role: bool,
}

const PLAIN_INSERTS: Workload = Workload {
    setup_sql: "",
    statement: "insert into drill (id) values (%(id)s)",
    violations_query: "select 0",
    timeout_seconds: 3,
    reuses_connections: false,
    has_own_role: false,
};

/// The number of lists in the `history` table of the bank workload.
pub const HISTORY_LISTS: u64 = 7;

/// A workload in which each transaction inserts a row, transfers money between two accounts and
/// appends the row's ID to a list.
pub const BANK: Workload = Workload {
    setup_sql: "create table if not exists account (number int primary key, balance int not null default 0);
        create table if not exists history (number int primary key, ids bigint[] not null default '{}');
        insert into account select generate_series(0, 6) on conflict do nothing;
        insert into history select generate_series(0, 6) on conflict do nothing",
    statement: "with row as (insert into drill (id) values (%(id)s) returning id), moved as (update account
        set balance = balance + case number when id %% 7 then -1 else 1 end from row where number in (id %% 7, (id + 3) %% 7))
        update history set ids = ids || %(id)s::bigint where number = %(id)s %% 7 returning cardinality(ids)",
    violations_query: "select count(*) from account where balance <> (select count(*) filter (where (id + 3) % 7 = number)
        - count(*) filter (where id % 7 = number) from drill where id >= 10000)",
    ..PLAIN_INSERTS
};

/// Returns the current time in seconds since the Unix epoch, the format of the inserter's
/// timestamps.
pub fn unix_time() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0.0, |d| d.as_secs_f64())
}

/// A background client that inserts a row every 100 ms, by default over a new connection.
#[derive(Debug)]
pub struct Inserter {
    running: RunningCommand,
    sql: SqlClient,
    stop: StopFile,
    acks_file: PathBuf,
}

/// Creates the stop file of a background client when dropped, so that the client also exits if the
/// drill fails.
#[derive(Debug)]
pub struct StopFile(pub PathBuf);

impl Drop for StopFile {
    fn drop(&mut self) {
        let _ = fs::write(&self.0, "");
    }
}

/// An insert that the server acknowledged.
#[derive(Debug, Clone, Copy)]
pub struct Ack {
    pub id: u64,
    /// The Unix time at which the insert was acknowledged.
    pub acked_at: f64,
    pub sent_at: f64,
    /// The position of the row in its list, starting at 1, or 0 if the workload has no lists.
    pub position: usize,
}

/// The inserts that were acknowledged, and the rows that the table contained at the end.
#[derive(Debug)]
pub struct WriteLog {
    acks: Vec<Ack>,
    stored_ids: Vec<u64>,
}

impl Inserter {
    /// Starts inserting through the VIP and waits for the first acknowledgements.
    pub fn start(stage: &Stage) -> Result<Self> {
        Self::start_workload(stage, stage.sql()?, Workload { has_own_role: true, ..PLAIN_INSERTS })
    }

    /// Starts the `BANK` workload and waits for the first acknowledgements.
    pub fn start_bank(stage: &Stage) -> Result<Self> {
        Self::start_workload(stage, stage.sql()?, Workload { has_own_role: true, ..BANK })
    }

    /// Starts inserting with the given client and waits for the first acknowledgements.
    pub fn start_as(stage: &Stage, sql: SqlClient) -> Result<Self> {
        Self::start_workload(stage, sql, PLAIN_INSERTS)
    }

    /// Like `start_as`, but with a timeout that outlasts the longest pause of a connection pool, so
    /// that slow acknowledgements are counted.
    pub fn start_with_long_timeout(stage: &Stage, sql: SqlClient) -> Result<Self> {
        Self::start_workload(stage, sql, Workload { timeout_seconds: 20, ..PLAIN_INSERTS })
    }

    /// Like `start_with_long_timeout`, but keeps connections open, as most applications do. Ten logins a second
    /// would take a third of a core.
    pub fn start_pooled(stage: &Stage, sql: SqlClient) -> Result<Self> {
        Self::start_workload(
            stage,
            sql,
            Workload { timeout_seconds: 20, reuses_connections: true, ..PLAIN_INSERTS },
        )
    }

    fn start_workload(stage: &Stage, sql: SqlClient, workload: Workload) -> Result<Self> {
        // Retry the first write, because the VIP may be moving to a new leader, or writes may be
        // waiting for a standby that has just gone down.
        let first_write = "create table if not exists drill (id bigint primary key);
            insert into drill select coalesce(max(id), 0) + 1 from drill";
        wait_for("a first write through the address", seconds(45), seconds(1), || {
            sql.run(first_write).map(drop)
        })?;
        sql.run(workload.setup_sql)?;
        let first_id: u64 =
            sql.run("select coalesce(max(id), 0) + 10000 from drill")?.parse().map_err(|_| "no number")?;
        let (stop, acks_file) = (stage.workdir.path("stop"), stage.workdir.path("acks"));
        // Acknowledgements from an earlier drill must not count for this run.
        for old in [&stop, &acks_file] {
            let _ = fs::remove_file(old);
        }
        let script = repository_root().join("tests/lab/inserter.py");
        let command = format!(
            "exec /usr/bin/python3 '{}' '{}' {first_id} {MAX_INSERTS} >'{}'",
            script.display(),
            stop.display(),
            acks_file.display()
        );
        let call = stage.lab.in_network(seconds(MAX_INSERTS / 10 + 20), &["bash", "-c", &command]);
        let mut target = sql.connection_string("verify-full");
        if workload.has_own_role {
            sql.run(CREATE_WRITER)?;
            target += " user=drill_writer password=drill_writer";
        }
        let call = call.env("TARGET", target).env("PGPASSFILE", &sql.pgpass_file);
        let call =
            call.env("STATEMENT", workload.statement).env("PATIENCE", workload.timeout_seconds.to_string());
        let call = call.env("REUSE_CONNECTIONS", workload.reuses_connections.to_string());
        let inserter = Self { running: call.start()?, sql, stop: StopFile(stop), acks_file };
        inserter.wait_acks(0.0, 10, seconds(20))?;
        Ok(inserter)
    }

    /// Waits for `count` acknowledgements after the Unix time `since`.
    pub fn wait_acks(&self, since: f64, count: usize, limit: Duration) -> Result {
        let start = Instant::now();
        while read_acks(&self.acks_file).iter().filter(|a| a.acked_at > since).count() < count {
            ensure!(start.elapsed() < limit, "no {count} writes within {} s", limit.as_secs());
            sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    /// Stops the inserter and reads the rows that the table contains.
    pub fn finish(self) -> Result<WriteLog> {
        drop(self.stop);
        self.running.wait()?;
        let stored_ids = self.sql.run("select id from drill")?;
        let stored_ids = stored_ids.lines().filter_map(|l| l.parse().ok()).collect();
        Ok(WriteLog { acks: read_acks(&self.acks_file), stored_ids })
    }
}

fn read_acks(path: &std::path::Path) -> Vec<Ack> {
    let parse = |line: &str| {
        let mut fields = line.split(' ');
        let (id, acked_at) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        Some(Ack {
            id,
            acked_at,
            sent_at: fields.next()?.parse().ok()?,
            position: fields.next()?.parse().ok()?,
        })
    };
    let mut acks: Vec<Ack> = read(path).unwrap_or_default().lines().filter_map(parse).collect();
    acks.sort_by(|a, b| a.acked_at.total_cmp(&b.acked_at));
    acks
}

impl WriteLog {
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
    pub fn longest_gap(&self, since: f64) -> Result<f64> {
        let before = self.acks.iter().filter(|ack| ack.acked_at <= since).count();
        let after = self.acks.len() - before;
        ensure!(
            before >= 5 && after >= 5,
            "{before} writes before the cut and {after} after it: too few to measure"
        );
        let pairs = self.acks.iter().zip(self.acks.iter().skip(1));
        Ok(pairs
            .filter(|(_, next)| next.acked_at > since)
            .map(|(previous, next)| next.acked_at - previous.acked_at)
            .fold(0.0, f64::max))
    }

    /// Returns the number of acknowledged inserts that are missing from the table, and how many
    /// seconds before `fault_time` the oldest of them was acknowledged. With asynchronous
    /// replication, the most recent inserts can be lost.
    pub fn lost(&self, fault_time: f64) -> (usize, f64) {
        let present: std::collections::HashSet<u64> = self.stored_ids.iter().copied().collect();
        let lost: Vec<&Ack> = self.acks.iter().filter(|a| !present.contains(&a.id)).collect();
        (lost.len(), lost.iter().map(|a| fault_time - a.acked_at).fold(0.0, f64::max))
    }
}
