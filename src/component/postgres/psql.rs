//! Helpers shared by the resource kinds that manage objects inside PostgreSQL.

use crate::base::shell::quote;
use crate::facts::services::postgres::{PostgresFacts, PostgresServer, ServerRole};
use crate::facts::{Fact, Facts};
use crate::playbook::resource::Script;
use crate::playbook::resource::change::ActualState;

/// The name of the service that stores roles, databases and their contents for all members.
pub(crate) const PRODUCT: &str = "PostgreSQL";

/// Returns a script that passes statements to psql on standard input. They appear in neither the
/// process list nor the server log, and errors show only their message. The script repeats them after a
/// lock timeout, so they must be idempotent.
pub(crate) fn psql_script(server: &PostgresServer, database: &str, statements: &str) -> Script {
    let text = format!("\\set VERBOSITY terse\n{statements}");
    let (blocker, psql) = (quote(include_str!("blocker.sql")), server.psql_command(database, false));
    Script::new(format!("{}run_sql {} {blocker} {psql}", include_str!("run_sql.sh"), quote(&text)))
}

/// Returns the server's facts if it is the primary. Otherwise the error holds the state that the
/// resource should report.
pub(crate) fn primary_facts<'f>(
    host: &'f Facts,
    server: &PostgresServer,
) -> Result<&'f PostgresFacts, ActualState> {
    let Some(facts) = host.services.server(server) else {
        return Err(ActualState::Unreadable("PostgreSQL was not queried".to_owned()));
    };
    match &facts.server_role {
        Fact::Present(ServerRole::Primary) => Ok(facts),
        Fact::Present(ServerRole::Standby) => {
            Err(ActualState::Deferred("this node is not the primary yet".to_owned()))
        }
        Fact::Absent => Err(ActualState::Deferred("PostgreSQL is not running yet".to_owned())),
        Fact::Unreadable(reason) => Err(ActualState::Unreadable(reason.clone())),
    }
}

/// Returns a fact's value if it is present. Otherwise the error holds the state that the resource
/// should report.
pub(crate) fn require_fact<'a, T>(fact: Option<&'a Fact<T>>, name: &str) -> Result<&'a T, ActualState> {
    match fact {
        None => Err(ActualState::Unreadable(format!("{name} was not queried"))),
        Some(Fact::Unreadable(reason)) => Err(ActualState::Unreadable(reason.clone())),
        Some(Fact::Absent) => Err(ActualState::Absent),
        Some(Fact::Present(found)) => Ok(found),
    }
}

/// Formats a connection limit, where `-1` means no limit.
pub(crate) fn format_limit(number: &str) -> String {
    if number == "-1" { "none".to_owned() } else { number.to_owned() }
}
