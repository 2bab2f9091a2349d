//! The edge section of `status`: the holder of the VIP, the certificates, and the health of each route.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::component::keepalived::status::VipStatus;
use crate::facts::Needs;
use crate::inventory::product::edge::Route;
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

const REPORT_QUERY: &str = "hacluster_node.edge.main report";
/// The remaining validity below which a certificate should have been renewed.
const MIN_VALID_DAYS: i64 = 14;

/// The output of `hacluster-edge report`.
#[derive(Debug, Deserialize, Serialize)]
struct NodeReport {
    healthy_upstreams: BTreeMap<String, Vec<String>>,
    /// The security headers of each route's server that the proxy overwrites.
    #[serde(default)]
    replaced_headers: BTreeMap<String, Vec<String>>,
    valid_days: i64,
    /// Whether the node serves the cluster's certificate because the ACME CA has issued none.
    is_placeholder: bool,
}

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("edge") && inventory.has_built_in("edge") {
        needs.queries.insert(REPORT_QUERY.to_owned());
    }
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    if !cluster.inventory.has_built_in("edge") {
        return section;
    }
    if let Some(address) = cluster.inventory.vip.edge.map(|address| address.to_string()) {
        let holders = cluster.view.addresses.get(&address).cloned().unwrap_or_default();
        let vip = VipStatus { address, holders, by: None, known: !cluster.has_unreachable_host("edge") };
        vip.add_to_section(&mut section, "edge VIP", "vip.edge", None);
        section.values.insert("edge_vip", json!(vip));
    }
    let read = |host: &Host| {
        let output = cluster.facts.get(&host.name)?.query_outputs.get(REPORT_QUERY)?.present()?;
        Some((host.name.clone(), serde_json::from_str(output).ok()?))
    };
    let reports: BTreeMap<String, NodeReport> = cluster.hosts_with_role("edge").filter_map(read).collect();
    add_certificates(&mut section, &reports);
    for route in Route::all(cluster.inventory, cluster.hosts) {
        add_route(&mut section, &route, &reports);
        if let Some(names) = reports.values().find_map(|report| report.replaced_headers.get(&route.name)) {
            let text = format!(
                "{}: Traefik replaces its own {}; remove `security_headers`",
                route.name,
                names.join(", ")
            );
            section.lines.push(("route", text, LineSeverity::Warning));
        }
    }
    section.values.insert("edge", json!(reports));
    section
}

fn add_certificates(section: &mut StatusSection, reports: &BTreeMap<String, NodeReport>) {
    let Some(days) = reports.values().map(|report| report.valid_days).min() else { return };
    let problem = |(host, report): (&String, &NodeReport)| match report.valid_days {
        _ if report.is_placeholder => {
            Some(format!("the edge node {host} has no certificate from the ACME CA"))
        }
        ..0 => Some(format!("the edge certificate on {host} has expired")),
        days @ ..MIN_VALID_DAYS => Some(format!("the edge certificate on {host} expires in {days} days")),
        _ => None,
    };
    let problems: Vec<String> = reports.iter().filter_map(problem).collect();
    let severity = if problems.is_empty() { LineSeverity::Normal } else { LineSeverity::Critical };
    section.lines.push(("edge cert", format!("valid for {} days", days.max(0)), severity));
    section.findings.problems.extend(problems);
}

/// Adds a route as seen by the edge node that reaches the fewest of its upstreams.
fn add_route(section: &mut StatusSection, route: &Route<'_>, reports: &BTreeMap<String, NodeReport>) {
    let views =
        reports.iter().filter_map(|(host, one)| Some((host, one.healthy_upstreams.get(&route.name)?)));
    let is_down = views.clone().all(|(_, healthy)| healthy.is_empty());
    let Some((host, healthy)) = views.min_by_key(|(_, healthy)| healthy.len()) else { return };
    // With only wildcards, `host` is not a name from the inventory.
    let name = route.names.get(&route.host).or(route.names.first());
    let url = format!("{}{}", name.map_or("", String::as_str), route.path);
    let unhealthy: Vec<&str> =
        route.upstreams.iter().filter(|upstream| !healthy.contains(upstream)).map(String::as_str).collect();
    let severity = match (healthy.len(), unhealthy.len()) {
        (_, 0) => LineSeverity::Normal,
        (0, _) => LineSeverity::Critical,
        _ => LineSeverity::Warning,
    };
    if !unhealthy.is_empty() {
        let problem = format!("the edge on {host} sends no requests for {url} to {}", unhealthy.join(", "));
        section.findings.problems.push(problem);
        section.outages.extend(is_down.then_some(if route.name.starts_with("app-") {
            "app"
        } else {
            "route"
        }));
    }
    let total = route.upstreams.len();
    let text = format!("{url}: {} of {total} upstreams healthy", total - unhealthy.len());
    section.lines.push(("route", text, severity));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_is_down_if_no_edge_node_reaches_an_upstream() {
        let text = r#"
node = [{ name = "node1", address = "10.0.0.1" }, { name = "node2", address = "10.0.0.2" }, { name = "node3", address = "10.0.0.3" }]
[cluster]
name = "shop"
[network]
subnet = "10.0.0.0/24"
[vip]
database = "10.0.0.200"
[edge]
[[route]]
name = "wiki"
names = ["wiki.example.org"]
upstreams = ["192.168.15.60:80"]
"#;
        let inventory = crate::inventory::parse("cluster.toml", text.as_bytes()).unwrap();
        let hosts = inventory.hosts();
        let outages = |healthy: [&[&str]; 2]| {
            let report = |upstreams| {
                let report = json!({ "valid_days": 90, "is_placeholder": false, "healthy_upstreams": { "route-wiki": upstreams } });
                serde_json::from_value(report).unwrap()
            };
            let reports = ["node1", "node2"].map(String::from).into_iter().zip(healthy.map(report)).collect();
            let mut section = StatusSection::default();
            add_route(&mut section, &Route::all(&inventory, &hosts)[0], &reports);
            section.outages
        };
        assert_eq!(outages([&[], &[]]), ["route"]);
        assert_eq!(outages([&[], &["192.168.15.60:80"]]), [""; 0]);
    }
}
