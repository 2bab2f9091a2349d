//! The section of `status` that shows the released images of the applications on Docker nodes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::facts::Needs;
use crate::inventory::product::app::DockerApp;
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// The output of `hacluster-app report`.
#[derive(Debug, Deserialize, Serialize)]
struct NodeReport {
    image: Option<String>,
    is_healthy: bool,
    failed_jobs: Vec<String>,
    /// The volumes of the image whose data the next start deletes.
    #[serde(default)]
    unmapped_volumes: Vec<String>,
    /// The URL to which the health check is redirected.
    #[serde(default)]
    health_redirect: Option<String>,
}

fn report_query(app: &DockerApp<'_>) -> String {
    node_package::query("app.main", ["report", app.name()])
}

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    needs
        .queries
        .extend(DockerApp::standalone(inventory).iter().filter(|app| app.runs_on(host)).map(report_query));
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let (mut section, mut values) = (StatusSection::default(), Vec::new());
    for app in DockerApp::standalone(cluster.inventory) {
        let read = |host: &Host| {
            let output = cluster.facts.get(&host.name)?.query_outputs.get(&report_query(&app))?.present()?;
            serde_json::from_str::<NodeReport>(output).ok()
        };
        let nodes = cluster.hosts.iter().filter(|host| app.runs_on(host));
        let reports: BTreeMap<&str, _> = nodes.map(|host| (host.name.as_str(), read(host))).collect();
        add_app(&mut section, app.name(), &reports);
        if let Some(url) = reports.values().flatten().find_map(|report| report.health_redirect.as_ref()) {
            let text =
                format!("{}: `health` only redirects to {url}; choose a path that returns 200", app.name());
            section.lines.push(("app", text, LineSeverity::Warning));
        }
        values.push(json!({ "name": app.name(), "nodes": reports }));
    }
    section.outages.dedup();
    section.values.extend((!values.is_empty()).then(|| ("apps", json!(values))));
    section
}

/// Adds one application. A node's report is `None` if it could not be read.
fn add_app(section: &mut StatusSection, name: &str, reports: &BTreeMap<&str, Option<NodeReport>>) {
    let mut by_image = BTreeMap::<&str, Vec<&str>>::new();
    for (host, report) in reports.iter().filter_map(|(host, report)| Some((*host, report.as_ref()?))) {
        if let Some(image) = report.image.as_deref().filter(|_| report.is_healthy) {
            by_image.entry(image).or_default().push(host);
        }
        let failures = report.failed_jobs.iter().map(|job| {
            format!("the last run of the job {job} failed on {host}; see `{HACLUSTER} logs app-{name}`")
        });
        section.findings.problems.extend(failures);
        section.findings.problems.extend(report.unmapped_volumes.iter().map(|path| {
            format!("the next restart of {name} on {host} deletes its data in {path}; add that path to `volumes` or `ephemeral_volumes`")
        }));
    }
    if by_image.len() > 1 {
        section.findings.problems.push(format!("the nodes run different images of the application {name}"));
    }
    let running: Vec<String> =
        by_image.iter().map(|(image, hosts)| format!("{image} on {}", hosts.join(", "))).collect();
    let (text, severity) = match by_image.values().next() {
        None if reports.values().all(Option::is_some) => {
            section.outages.push("app");
            ("no healthy container".to_owned(), LineSeverity::Critical)
        }
        None => ("unknown".to_owned(), LineSeverity::Warning),
        Some(hosts) if hosts.len() == reports.len() => (running.join("; "), LineSeverity::Normal),
        Some(_) => (running.join("; "), LineSeverity::Warning),
    };
    section.lines.push(("app", format!("{name}: {text}"), severity));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assess(nodes: [Option<(&str, bool)>; 2]) -> StatusSection {
        let report = |(image, is_healthy): (&str, bool)| NodeReport {
            image: Some(image.to_owned()),
            is_healthy,
            failed_jobs: Vec::new(),
            unmapped_volumes: Vec::new(),
            health_redirect: None,
        };
        let reports = ["a", "b"].into_iter().zip(nodes.map(|node| node.map(report))).collect();
        let mut section = StatusSection::default();
        add_app(&mut section, "shop", &reports);
        section
    }

    #[test]
    fn an_unreadable_node_is_not_an_outage_and_mixed_images_are_a_problem() {
        assert_eq!(assess([Some(("s:1", false)); 2]).outages, ["app"]);
        assert_eq!(assess([Some(("s:1", false)), None]).outages, [""; 0]);
        let mixed = assess([Some(("s:1", true)), Some(("s:2", true))]);
        assert_eq!((&*mixed.lines[0].1, mixed.findings.problems.len()), ("shop: s:1 on a; s:2 on b", 1));
    }
}
