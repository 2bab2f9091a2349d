//! The section of `status` that shows the Nomad jobs that hacluster manages.

use serde_json::json;

use super::job::{JobReport, report_query};
use crate::facts::Needs;
use crate::inventory::Host;
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

pub(crate) fn add_needs(host: &Host, needs: &mut Needs) {
    needs.queries.extend(host.has("nomad_server").then(report_query));
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    if !cluster.inventory.has_built_in("nomad") {
        return section;
    }
    let Some(jobs) = cluster.facts.values().find_map(JobReport::read_all) else {
        section.findings.unknown.push("the Nomad jobs could not be checked".to_owned());
        return section;
    };
    for (name, job) in &jobs {
        let severity = match &job.problem {
            None => LineSeverity::Normal,
            Some(_) if job.nodes.is_empty() => LineSeverity::Critical,
            Some(_) => LineSeverity::Warning,
        };
        section.findings.problems.extend(job.problem.iter().map(|why| format!("the Nomad job {name} {why}")));
        let nodes = if job.nodes.is_empty() { "no node".to_owned() } else { job.nodes.join(", ") };
        if !job.is_batch {
            section.lines.push(("Nomad job", format!("{name}: running on {nodes}"), severity));
        }
    }
    section.values.insert("nomad_jobs", json!(jobs));
    section
}
