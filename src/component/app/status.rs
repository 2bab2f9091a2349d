//! The section of `status` that shows the released images of the applications on Docker nodes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::facts::Needs;
use crate::inventory::product::app::{DockerApp, built_in_apps};
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};
use crate::report::time::format_span;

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
    stopped: Option<Stop>,
    /// The number of healthy containers.
    containers: u64,
}

#[derive(Debug, Deserialize, Serialize)]
struct Stop {
    time: f64,
    operator: String,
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
        if !add_stop(&mut section, app.name(), &reports, cluster.view.now) {
            add_app(&mut section, app.name(), &reports);
            add_replicas(&mut section, &app, &reports);
        }
        if let Some(url) = reports.values().flatten().find_map(|report| report.health_redirect.as_ref()) {
            let text =
                format!("{}: `health` only redirects to {url}; choose a path that returns 200", app.name());
            section.lines.push(("app", text, LineSeverity::Warning));
        }
        values.push(json!({ "name": app.name(), "is_stopped": reports.values().flatten().any(|one| one.stopped.is_some()), "nodes": reports }));
    }
    for app in built_in_apps(cluster.inventory).iter().filter(|app| app.values["stopped"] == true) {
        section.lines.push(("app", format!("{}: stopped", app.text("name")), LineSeverity::Warning));
        values.push(json!({ "name": app.text("name"), "is_stopped": true }));
    }
    section.outages.dedup();
    section.values.extend((!values.is_empty()).then(|| ("apps", json!(values))));
    section
}

/// The report of each node, or `None` if it could not be read.
type Reports<'a> = BTreeMap<&'a str, Option<NodeReport>>;

/// Adds an application that is stopped on any node, and returns whether it is.
fn add_stop(section: &mut StatusSection, name: &str, reports: &Reports<'_>, now: u64) -> bool {
    let Some(stop) = reports.values().flatten().find_map(|report| report.stopped.as_ref()) else {
        return false;
    };
    let age = format_span((f64::from(u32::try_from(now).unwrap_or(u32::MAX)) - stop.time).max(0.0));
    let text =
        format!("{name}: stopped by {} {age} ago; `{HACLUSTER} app start {name}` starts it", stop.operator);
    section.lines.push(("app", text, LineSeverity::Warning));
    let running =
        reports.iter().filter(|(_, report)| report.as_ref().is_some_and(|one| one.stopped.is_none()));
    section.findings.problems.extend(running.map(|(host, _)| {
        format!("{name} runs on {host}, but is stopped on other nodes; repeat `{HACLUSTER} app stop {name}` or `{HACLUSTER} app start {name}`")
    }));
    true
}

/// Adds the number of healthy containers of an application with `replicas`.
fn add_replicas(section: &mut StatusSection, app: &DockerApp<'_>, reports: &Reports<'_>) {
    let (name, Some(wanted)) = (app.name(), app.containers()) else { return };
    let healthy: u64 = reports.values().flatten().map(|report| report.containers).sum();
    if let Some((_, text, _)) = section.lines.last_mut() {
        text.push_str(&format!(" ({healthy} of {} containers)", app.table.values["replicas"]));
    }
    for (host, report) in reports.iter().filter_map(|(host, report)| Some((*host, report.as_ref()?))) {
        if report.is_healthy && Some(report.containers) < wanted[host].as_u64() {
            section.findings.problems.push(format!(
                "{name} has {} of its {} containers on {host}; see `{HACLUSTER} app logs {name}`",
                report.containers, wanted[host]
            ));
        }
    }
}

fn add_app(section: &mut StatusSection, name: &str, reports: &Reports<'_>) {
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
            stopped: None,
            containers: 1,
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
