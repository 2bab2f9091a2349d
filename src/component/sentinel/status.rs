//! The Redis section of `status`, which shows the primary if Sentinel manages failover.

use serde_json::json;

use crate::facts::Needs;
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// Returns the command that prints a node's replication state, or `None` without Sentinel.
pub(crate) fn replication_query(inventory: &Inventory) -> Option<String> {
    redis_command(inventory, "info replication")
}

/// Returns the shell command that sends the shell words `request` to the local Redis, or `None` without
/// Sentinel. The password is passed on standard input, because arguments are visible to all users.
pub(super) fn redis_command(inventory: &Inventory, request: &str) -> Option<String> {
    inventory.enabled_components().find(|component| component.name == "sentinel")?;
    let port = inventory.setting("redis.port")?.as_u64()?;
    let has_tls = inventory.setting("redis.tls")?.as_bool()?;
    let tls = if has_tls { " --tls --cacert /etc/hacluster/pki/ca.crt" } else { "" };
    let login = "sed -n 's/^masterauth /auth hacluster /p' /etc/redis/redis.conf";
    Some(format!("{{ {login}; echo {request}; }} | timeout 3 redis-cli -p {port}{tls}"))
}

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    needs.queries.extend(replication_query(inventory).filter(|_| host.has("redis")));
}

/// Returns a field from the output of `INFO`.
fn field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    info.lines().find_map(|line| line.trim_end().strip_prefix(name)?.strip_prefix(':'))
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    let Some(query) = replication_query(cluster.inventory) else { return section };
    let responses = cluster.hosts_with_role("redis").filter_map(|host| {
        let info = cluster.facts.get(&host.name)?.query_outputs.get(&query)?.present()?;
        Some((host.name.as_str(), field(info, "role")?, info.as_str()))
    });
    let primaries = responses.clone().filter(|(_, role, _)| *role == "master");
    let primaries: Vec<&str> = primaries.map(|(host, ..)| host).collect();
    let reported = responses.clone().find_map(|(replica, _, info)| {
        let address =
            field(info, "master_host").filter(|_| field(info, "master_link_status") == Some("up"))?;
        let host = cluster.hosts.iter().find(|host| host.address.to_string() == address);
        Some((host.map_or(address, |host| host.name.as_str()), replica))
    });
    let slow = cluster.hosts_with_timeout(&query);
    section
        .findings
        .unknown
        .extend(slow.iter().map(|host| format!("the query of Redis on {host} timed out")));
    let (primary, text, severity) = match (&primaries[..], reported) {
        ([host], _) => (Some(*host), (*host).to_owned(), LineSeverity::Normal),
        ([], Some((host, by))) => (Some(host), format!("{host} (reported by {by})"), LineSeverity::Normal),
        ([], None) if responses.count() == 0 || !slow.is_empty() => {
            (None, "unknown".to_owned(), LineSeverity::Warning)
        }
        ([], None) => {
            section.findings.problems.push("Redis has no primary".to_owned());
            section.outages.push("redis");
            (None, "none".to_owned(), LineSeverity::Critical)
        }
        (hosts, _) => {
            let names = hosts.join(", ");
            section.findings.problems.push(format!("{} Redis primaries are running: {names}", hosts.len()));
            (None, names, LineSeverity::Critical)
        }
    };
    section.lines.push(("Redis primary", text, severity));
    section.values.insert("redis_primary", json!(primary));
    section
}
