//! Helpers shared by the resource kinds that manage objects inside PostgreSQL.

use crate::component::postgres::facts::{PostgresFacts, PostgresServer, Standing};
use crate::facts::{Fact, Facts};
use crate::resource::Script;
use crate::resource::change::Have;
use crate::shell::quote;

/// The name of the shared store that holds roles, databases and their contents.
pub(crate) const PRODUCT: &str = "PostgreSQL";

/// Returns a script that passes statements to psql on standard input. They appear in neither the
/// process list nor the server log, and errors show only their message.
pub(crate) fn script(server: &PostgresServer, database: &str, statements: &str) -> Script {
    let text = format!("\\set VERBOSITY terse\n{statements}");
    Script::new(format!("printf %s {} | {} >/dev/null", quote(&text), server.session(database, false)))
}

/// Returns the server's facts if it is the primary, and otherwise the state to report instead.
pub(crate) fn leading<'f>(host: &'f Facts, server: &PostgresServer) -> Result<&'f PostgresFacts, Have> {
    let Some(facts) = host.services.server(server) else {
        return Err(Have::Unreadable("PostgreSQL was not queried".to_owned()));
    };
    match &facts.standing {
        Fact::Present(Standing::Leads) => Ok(facts),
        Fact::Present(Standing::Follows) => Err(Have::Late("this node is not the primary yet".to_owned())),
        Fact::Absent => Err(Have::Late("PostgreSQL is not running yet".to_owned())),
        Fact::Unreadable(why) => Err(Have::Unreadable(why.clone())),
    }
}

/// Returns a fact's value if it is present, and otherwise the state to report instead.
pub(crate) fn reading<'a, T>(fact: Option<&'a Fact<T>>, name: &str) -> Result<&'a T, Have> {
    match fact {
        None => Err(Have::Unreadable(format!("{name} was not queried"))),
        Some(Fact::Unreadable(why)) => Err(Have::Unreadable(why.clone())),
        Some(Fact::Absent) => Err(Have::Absent),
        Some(Fact::Present(found)) => Ok(found),
    }
}

/// Formats a connection limit, where `-1` means none.
pub(crate) fn limit(number: &str) -> String {
    if number == "-1" { "none".to_owned() } else { number.to_owned() }
}
