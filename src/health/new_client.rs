//! Tests whether a new client could connect to PostgreSQL. Open connections survive an expired certificate, a changed
//! password and a full server, so the members' own health shows none of these.

use std::collections::BTreeSet;

use crate::base::printed_command::HACLUSTER;
use crate::component::patroni::commit_check;
use crate::facts::Needs;
use crate::facts::services::sql::SqlQuery;
use crate::inventory::{Host, Inventory};
use crate::report::section::{HealthFindings, StatusContext, StatusSection};

const PROGRAM: &str = include_str!("new_client.pl");
const LARGEST_CLIENT: &str = "select format('%s sessions belong to the user %s (application %L)', count(*), usename, application_name) client
    from pg_stat_activity where backend_type = 'client backend' group by usename, application_name order by count(*) desc limit 1";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Refusal {
    Certificate,
    Full,
    /// The refusal concerns only the role that the check uses.
    Login,
    TimedOut,
}

fn largest_client_query(inventory: &Inventory) -> SqlQuery {
    SqlQuery::new(&inventory.postgres.port.to_string(), LARGEST_CLIENT)
}

fn uses_vip(inventory: &Inventory, host: &Host) -> bool {
    inventory.vip.database.is_some() && host.has("keepalived")
}

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("patroni") {
        let vip = inventory.vip.database.as_ref().filter(|_| uses_vip(inventory, host));
        let address = vip.map_or_else(|| host.address.to_string(), ToString::to_string);
        let pooler = inventory.setting("pgbouncer.port").filter(|_| host.has("pgbouncer"));
        let (port, pooler) =
            (inventory.postgres.port.to_string(), pooler.map_or_default(ToString::to_string));
        needs.add_perl_query(PROGRAM, &[address, host.address.to_string(), port, pooler]);
        needs.services.add_sql(&largest_client_query(inventory));
    }
}

/// Returns the connection that failed, and libpq's message. Other checks report a server that is stopped or unreachable.
fn parse(output: &str) -> Option<(&str, Refusal, &str)> {
    let connection = output.lines().filter_map(|line| line.strip_prefix('@')).next_back()?;
    let error = output.split_once(" failed: ")?.1.lines().next()?;
    let mentions = |texts: &[&str]| texts.iter().any(|text| error.contains(text));
    let refusal = if mentions(&["certificate", "does not support SSL"]) {
        Refusal::Certificate
    } else if mentions(&["connection slots", "too many clients", "max_client_conn"]) {
        Refusal::Full
    } else if mentions(&["timeout expired"]) {
        Refusal::TimedOut
    } else {
        // The pooler accepts only the applications' users.
        (connection != "pooler" && mentions(&["FATAL"]) && !mentions(&["the database system"]))
            .then_some(Refusal::Login)?
    };
    Some((connection, refusal, error.trim_start_matches("FATAL:").trim()))
}

/// Returns why replicas or pooled clients could not connect to `host`.
pub(super) fn member_problem(cluster: &StatusContext<'_>, host: &str) -> Option<String> {
    Some(match parse(cluster.query_output(host, PROGRAM)?)? {
        ("client", ..) | (_, Refusal::TimedOut, _) => return None,
        ("pooler", Refusal::Full, error) => {
            format!(
                "new clients cannot connect to PgBouncer on {host}: {error}; close connections, or raise that setting in [pgbouncer]"
            )
        }
        ("pooler", _, error) => {
            format!("new clients cannot connect to PgBouncer on {host}: {error}; run `{HACLUSTER} apply`")
        }
        (.., error) => format!("replicas cannot connect to {host}: {error}; run `{HACLUSTER} apply`"),
    })
}

/// The query starts on the primary's local socket, so a postmaster that hangs leaves it without a result.
fn has_local_timeout(cluster: &StatusContext<'_>, primary: &str) -> bool {
    let is_timeout = |output: &str| !output.starts_with('@') && output.contains("timeout expired");
    cluster.hosts_with_timeout(PROGRAM).contains(&primary)
        || cluster.query_output(primary, PROGRAM).is_some_and(is_timeout)
}

pub(super) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    let Some(primary) = cluster.view.services.patroni.leader_host() else { return section };
    let clients = cluster
        .hosts_with_role("patroni")
        .filter(|host| uses_vip(cluster.inventory, host) || host.name == primary);
    let results: BTreeSet<_> = clients
        .filter_map(|host| cluster.query_output(&host.name, PROGRAM))
        .filter(|output| output.starts_with('@'))
        .map(parse)
        .collect();
    let HealthFindings { problems, unknown } = &mut section.findings;
    let vip = cluster.inventory.vip.database.as_ref();
    let lacks_vip = vip.is_some_and(|vip| !cluster.view.addresses.contains_key(&vip.to_string()));
    let is_timeout_explained = lacks_vip || commit_check::failure(cluster, primary).is_some();
    if !is_timeout_explained && has_local_timeout(cluster, primary) {
        unknown.push(format!("a new connection to the primary on {primary} timed out"));
    }
    for (connection, refusal, error) in results.iter().flatten() {
        let remedy = match (*connection, refusal) {
            (_, Refusal::TimedOut) if results.len() == 1 && !is_timeout_explained => {
                unknown.push(format!("a new {connection} connection to PostgreSQL timed out"));
                continue;
            }
            ("client", Refusal::Login) => {
                problems.push(format!("a former primary could not rejoin: {error}; run `{HACLUSTER} apply`"));
                continue;
            }
            ("client", Refusal::Certificate) => format!("run `{HACLUSTER} apply`"),
            ("client", Refusal::Full) => {
                let client = largest_client(cluster, primary).map_or_default(|text| format!("{text}; "));
                format!("{client}end sessions, or raise max_connections in [postgres]")
            }
            _ => continue,
        };
        problems.push(format!("new clients cannot connect to PostgreSQL: {error}; {remedy}"));
        section
            .outages
            .extend(results.iter().all(|one| matches!(one, Some(("client", ..)))).then_some("postgres"));
    }
    section
}

fn largest_client<'a>(cluster: &StatusContext<'a>, host: &str) -> Option<&'a str> {
    cluster.facts.get(host)?.services.sql.get(&largest_client_query(cluster.inventory))?.rows.first()?["client"].as_str()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_running_server_refuses() {
        for (connection, error, expected) in [
            ("client", "SSL error: certificate verify failed", Some(Refusal::Certificate)),
            ("client", "FATAL:  sorry, too many clients already", Some(Refusal::Full)),
            ("client", "timeout expired", Some(Refusal::TimedOut)),
            ("client", "Connection refused", None),
            ("replication", "FATAL:  the database system is starting up", None),
            ("replication", "FATAL:  password authentication failed", Some(Refusal::Login)),
            ("pooler", "FATAL:  no authentication method is found", None),
            ("pooler", "FATAL:  no more connections allowed (max_client_conn)", Some(Refusal::Full)),
        ] {
            let output =
                format!("@client\n@{connection}\nconnection to server at \"a\", port 1 failed: {error}\n");
            assert_eq!(
                parse(&output).map(|found| (found.0, found.1)),
                expected.map(|kind| (connection, kind)),
                "{error}"
            );
        }
    }
}
