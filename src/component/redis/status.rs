//! The section of `status` that shows the Redis primary and its standby.

use serde_json::json;

use super::config::standby_pair;
use super::facts::{RedisRole, RedisState, SCRIPT};
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::facts::Needs;
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// A Redis node, and its state if the node is reachable.
type Node<'a> = (&'a str, Option<RedisState>);

pub(crate) fn report_query() -> String {
    format!("{SCRIPT} report")
}

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("redis") && standby_pair(inventory).is_some() {
        needs.queries.insert(report_query());
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    let Some(pair) = standby_pair(cluster.inventory) else { return section };
    let state_of = |host: &String| {
        RedisState::parse(cluster.facts.get(host)?.query_outputs.get(&report_query())?.present()?)
    };
    let [first, second] = pair.each_ref().map(|host| (host.as_str(), state_of(host)));
    let is_primary = |((_, own), (_, other)): &(Node<'_>, Node<'_>)| match own {
        Some(own) => own.role == RedisRole::Primary,
        None => other.is_some_and(|other| other.is_peer_primary),
    };
    let primaries: Vec<_> = [(first, second), (second, first)].into_iter().filter(is_primary).collect();
    section.values = [("redis_primary", json!(null)), ("redis_standby", json!(null))].into();
    let slow = cluster.hosts_with_timeout(&report_query());
    section
        .findings
        .unknown
        .extend(slow.iter().map(|host| format!("the query of Redis on {host} timed out")));
    match primaries[..] {
        [(primary, standby)] => add_pair(&mut section, primary, standby),
        [] if !slow.is_empty() || (first.1.is_none() && second.1.is_none()) => {
            section.lines.push(("Redis primary", "unknown".to_owned(), LineSeverity::Warning));
        }
        [] => add_missing_primary(&mut section, [first, second]),
        _ => {
            section.lines.push(("Redis primary", pair.join(", "), LineSeverity::Critical));
            let problem = static_message!(
                "both Redis nodes are primaries; choose one with `{HACLUSTER} redis promote NODE`"
            );
            section.findings.problems.push(problem.to_owned());
        }
    }
    section
}

fn add_pair(section: &mut StatusSection, (primary, _): Node<'_>, (standby, state): Node<'_>) {
    let is_replicating = state.map(RedisState::is_replicating);
    let (text, severity) = match is_replicating {
        Some(true) => ("replicating", LineSeverity::Normal),
        Some(false) => {
            section
                .findings
                .problems
                .push(format!("the Redis standby {standby} does not replicate {primary}"));
            ("not replicating", LineSeverity::Critical)
        }
        None => ("unknown", LineSeverity::Warning),
    };
    section.lines.push(("Redis primary", primary.to_owned(), LineSeverity::Normal));
    section.lines.push(("Redis standby", format!("{standby} ({text})"), severity));
    section.values.insert("redis_primary", json!(primary));
    section.values.insert("redis_standby", json!({ "host": standby, "replicating": is_replicating }));
}

fn add_missing_primary(section: &mut StatusSection, nodes: [Node<'_>; 2]) {
    let known = nodes.into_iter().filter_map(|(host, state)| Some((host, state?)));
    let candidates = known.filter(|(_, state)| state.role == RedisRole::ReadOnly && state.generation > 0);
    section.findings.problems.push(match candidates.max_by_key(|(_, state)| state.generation) {
        Some((host, _)) => {
            format!("Redis has no primary; to fail over, run `{HACLUSTER} redis promote {host}`")
        }
        None => "Redis has no primary".to_owned(),
    });
    section.lines.push(("Redis primary", "none".to_owned(), LineSeverity::Critical));
    section.outages.push("redis");
}
