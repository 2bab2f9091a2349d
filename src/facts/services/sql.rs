//! Queries of checks and reports. They run at the end of the psql session that reads their server's catalog.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::postgres::PostgresServer;
use super::rest::json_responses;
use crate::base::shell::quote;
use crate::base::sql::literal;
use crate::facts::reading::TIMED_OUT;

/// Debian's wrapper, which selects a version. It is used only if no step names the server's own psql.
pub(super) const DEFAULT_PSQL: &str = "/usr/bin/psql";
/// The line that precedes the output of each query.
const START: &str = "@query\n";
const QUERY_CANCELED: &str = "57014";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SqlQuery {
    /// Whether the query runs in each database instead of `postgres`. Such queries sort last.
    is_per_database: bool,
    pub(super) port: String,
    text: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SqlError {
    /// The server is stopped, or accepts no connections.
    NoSession,
    TimedOut,
    Failed(String),
}

/// The rows that a query has returned, as JSON objects. With an error, they may be incomplete.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SqlResult {
    pub rows: Vec<Value>,
    pub error: Option<SqlError>,
}

impl SqlQuery {
    pub fn new(port: &str, text: &str) -> Self {
        let text = text.trim().trim_end_matches(';').to_owned();
        Self { is_per_database: false, port: port.to_owned(), text }
    }

    #[must_use]
    pub fn in_each_database(self) -> Self {
        Self { is_per_database: true, ..self }
    }

    pub(super) fn default_server(&self) -> PostgresServer {
        PostgresServer { psql: DEFAULT_PSQL.to_owned(), port: self.port.clone() }
    }

    /// Returns a shell command that succeeds if the query returns the single value true.
    pub(crate) fn check_command(&self) -> String {
        let psql = self.default_server().psql_command("postgres", true);
        format!("test \"$({psql} -c {})\" = t", quote(&self.text))
    }

    /// Returns the input for psql.
    pub(super) fn script(&self) -> String {
        let run = format!(
            "SELECT to_jsonb(hac_row) FROM (\n{}\n) hac_row; \\echo @status :SQLSTATE \\\\\n",
            self.text
        );
        // psql has no loop, but it runs the commands in a variable. A database's name is percent-encoded, so that it stays
        // data. A connection limit of -2 marks a database whose DROP was interrupted.
        let repeated = || {
            format!(
                "SELECT string_agg({} || regexp_replace(encode(convert_to(datname, getdatabaseencoding()), 'hex'), \
                 '(..)', {}, 'g') || {}, '') AS hac_script FROM pg_database WHERE datallowconn AND datconnlimit <> -2 \
                 \\gset\n:hac_script\n",
                literal("\\connect -reuse-previous=on postgresql:///"),
                literal("%\\1"),
                literal(&format!(" \\\\ SET search_path = pg_catalog; {run}"))
            )
        };
        let body = if self.is_per_database { repeated() } else { run.clone() };
        format!("\\set ON_ERROR_STOP 0\nSET statement_timeout = '3s';\n\\echo {START}{body}\\echo @end\n")
    }
}

impl SqlResult {
    pub fn typed_rows<T: DeserializeOwned>(&self) -> impl Iterator<Item = T> {
        self.rows.iter().filter_map(|row| T::deserialize(row).ok())
    }

    /// Returns the exit status of the query as a check.
    pub(crate) fn check_status(&self) -> i32 {
        match (&self.error, &*self.rows) {
            (Some(SqlError::TimedOut), _) => TIMED_OUT[0],
            (None, [Value::Object(row)]) if row.values().eq([&Value::Bool(true)]) => 0,
            _ => 1,
        }
    }

    fn parse(output: &str, has_timed_out: bool) -> Self {
        let state =
            output.lines().filter_map(|line| line.strip_prefix("@status ")).find(|state| *state != "00000");
        let message =
            output.lines().find_map(|line| line.split_once("FATAL:").or_else(|| line.split_once("ERROR:")));
        let error = match state {
            None if output.lines().any(|line| line == "@end") => None,
            Some(QUERY_CANCELED) => Some(SqlError::TimedOut),
            None if has_timed_out => Some(SqlError::TimedOut),
            _ => {
                Some(SqlError::Failed(message.map_or("the query failed", |(_, text)| text.trim()).to_owned()))
            }
        };
        Self { rows: json_responses(output).collect(), error }
    }
}

/// Returns the part of a session's output that precedes the queries.
pub(super) fn catalog_output(body: &str) -> &str {
    body.split(START).next().unwrap_or_default()
}

/// Parses the output and the exit status of a session. `has_session` is whether the server has reported its role.
pub(super) fn parse_results(
    queries: &BTreeSet<SqlQuery>,
    section: Option<(&str, i32)>,
    has_session: bool,
) -> BTreeMap<SqlQuery, SqlResult> {
    let (body, status) = section.unwrap_or(("", TIMED_OUT[0]));
    let (mut outputs, has_timed_out) = (body.split(START).skip(1), TIMED_OUT.contains(&status));
    let mut results = BTreeMap::new();
    for query in queries {
        let result = if has_session || has_timed_out {
            SqlResult::parse(outputs.next().unwrap_or_default(), has_timed_out)
        } else {
            SqlResult { rows: Vec::new(), error: Some(SqlError::NoSession) }
        };
        results.insert(query.clone(), result);
    }
    results
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_query_has_its_own_result() {
        let queries = ["a", "b", "c", "d", "e"].map(|text| SqlQuery::new("5432", text)).into();
        let body = "{\"over\": true}\n@query\n{\"a\": true}\n@status 00000\n@end\n\
            @query\nERROR:  no such table\n@status 42P01\n@end\n@query\n@status 57014\n@end\n@query\n{\"d\": true}\n";
        let results: Vec<_> = parse_results(&queries, Some((body, 124)), true).into_values().collect();
        assert_eq!(results.iter().map(SqlResult::check_status).collect::<Vec<_>>(), [0, 1, 124, 124, 124]);
        assert_eq!(results[1].error, Some(SqlError::Failed("no such table".to_owned())));
        let stopped = parse_results(&queries, Some(("", 2)), false);
        assert!(stopped.values().all(|result| result.error == Some(SqlError::NoSession)));
    }
}
