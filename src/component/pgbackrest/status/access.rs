//! Tests whether a node could use the repository. A replica otherwise first tries that when it is promoted.

use super::STATUS_QUERY;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::component::pgbackrest::operations::repository::repository_host;
use crate::facts::Needs;
use crate::inventory::{Host, Inventory};
use crate::report::section::StatusContext;

pub(crate) const PROGRAM: &str = include_str!("access.pl");

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("backup") && inventory.has_built_in("backup") {
        needs.add_perl_query(PROGRAM, &[inventory.cluster.name.to_string()]);
    }
}

/// Returns the hosts whose test timed out, unless the repository is already reported as unreachable or stopped.
pub(crate) fn unexplained_timeouts<'a>(cluster: &StatusContext<'a>) -> Vec<&'a str> {
    let mut reports = cluster.hosts.iter().filter_map(|host| cluster.query_output(&host.name, STATUS_QUERY));
    let is_unreachable =
        reports.any(|report| report.contains("cannot be read: the repository is unreachable"));
    if is_unreachable || is_server_stopped(cluster) {
        return Vec::new();
    }
    cluster.hosts_with_timeout(PROGRAM)
}

/// pgBackRest retries a refused connection, so a stopped server looks like a slow one to the other nodes.
fn is_server_stopped(cluster: &StatusContext<'_>) -> bool {
    let facts = repository_host(cluster.inventory).and_then(|host| cluster.facts.get(&host));
    let unit = facts.and_then(|facts| facts.units.get("pgbackrest.service")?.present());
    unit.is_some_and(|unit| unit.active != "active")
}

pub(crate) fn problem(cluster: &StatusContext<'_>, host: &str) -> Option<String> {
    let exec = format!("{HACLUSTER} exec --on {host} --");
    let keeper = cluster.inventory.setting("backup.host").and_then(|name| name.as_str());
    Some(match cluster.query_output(host, PROGRAM)?.trim().split_once(' ')? {
        ("unwritable", path) => {
            format!("pgBackRest on {host} cannot write to {path}; run `{exec} chown -R postgres: {path}`")
        }
        ("stopped", stanza) => {
            let option = if stanza == "all" { String::new() } else { format!(" --stanza={}", quote(stanza)) };
            format!(
                "pgBackRest was stopped on {host}; run `{exec} runuser -u postgres -- pgbackrest start{option}`"
            )
        }
        _ if keeper.is_some_and(|name| cluster.view.unreachable.iter().any(|lost| lost == name)) => {
            return None;
        }
        (_, error) => format!("{host} cannot use the backup repository: {error}; run `{HACLUSTER} apply`"),
    })
}
