//! The psql session that probes and changes use: its user, and the options that keep its statements
//! out of logs.

use super::PostgresServer;
use crate::base::shell::quote;
use crate::base::sql::conninfo;
use crate::facts::task::Task;

/// The directory of PostgreSQL's Unix sockets on Debian.
pub(super) const SOCKET_DIR: &str = "/var/run/postgresql";
/// The options that keep a session's statements out of the server log and `pg_stat_activity`.
const NO_LOGGING_OPTIONS: &str = "-c log_statement=none -c log_duration=off -c log_min_duration_statement=-1 \
                     -c log_min_duration_sample=-1 -c log_transaction_sample_rate=0 \
                     -c log_min_error_statement=panic -c track_activities=off \
                     -c pg_stat_statements.track=none -c client_min_messages=warning";
/// The additional options for probes. The statement timeout is shorter than that of a probe
/// section. TimescaleDB is not loaded, because it rejects all queries until the extension's version
/// matches its package.
const READ_ONLY_OPTIONS: &str =
    "-c default_transaction_read_only=on -c statement_timeout=8s -c timescaledb.disable_load=on";
/// The additional options for changes, which the session defaults of a database must not block. A change gives
/// up a lock request before an application's deadlock check could end the application's transaction.
const WRITE_OPTIONS: &str = "-c default_transaction_read_only=off -c statement_timeout=0 -c lock_timeout=300ms \
                     -c deadlock_timeout=10ms -c log_lock_waits=off -c lc_messages=C";

impl PostgresServer {
    /// Returns the command that runs psql as the superuser with peer authentication, reading
    /// statements from standard input. It uses setpriv, which opens no PAM session and logs
    /// nothing.
    pub fn psql_command(&self, database: &str, is_read_only: bool) -> String {
        let (access, name) = if is_read_only {
            (READ_ONLY_OPTIONS, "")
        } else {
            (WRITE_OPTIONS, "PGAPPNAME=hacluster-apply ")
        };
        format!(
            "setpriv --reuid=postgres --regid=postgres --init-groups --reset-env env {name}PGOPTIONS={} {}",
            quote(&session_options(access)),
            self.psql_call(database)
        )
    }

    /// Returns the read-only session of a probe, which includes psql's errors in its output.
    pub(super) fn psql_task(&self) -> Task {
        let psql = Task::shell(&self.psql_call("postgres"));
        psql.with_variable("PGOPTIONS", &session_options(READ_ONLY_OPTIONS))
            .as_user("postgres")
            .with_error_output()
    }

    fn psql_call(&self, database: &str) -> String {
        let (psql, port, target) = (quote(&self.psql), quote(&self.port), quote(&conninfo(database)));
        format!("{psql} -X -q -A -t -w -v ON_ERROR_STOP=1 -h {SOCKET_DIR} -p {port} -d {target}")
    }
}

fn session_options(access: &str) -> String {
    format!("{NO_LOGGING_OPTIONS} -c client_encoding=UTF8 {access}")
}
