//! The jobs in the output of `app list`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::cmd::runtime::block_on;
use crate::component::app::operations::Application;
use crate::component::pgbackrest::cluster_zone;
use crate::connection::connect;
use crate::facts::Needs;
use crate::inventory::declaration::constraints::Runtime;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::sanitize::sanitize_line;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

const CRON_JOBS: &str = "kubectl --request-timeout=8s get cronjobs --all-namespaces -o json";

#[derive(Debug, Deserialize)]
pub(super) struct JobRun {
    /// The Unix time of its start.
    time: i64,
    result: String,
    host: Option<String>,
}

/// The latest run of each job, by its name.
#[derive(Debug, Default)]
pub(super) struct LastRuns(BTreeMap<String, JobRun>);

impl LastRuns {
    pub(super) fn add(&mut self, host: &str, runs: BTreeMap<String, JobRun>) {
        let on_host = |(name, run)| (name, JobRun { host: Some(host.to_owned()), ..run });
        self.extend(Self(runs.into_iter().map(on_host).collect()));
    }

    pub(super) fn extend(&mut self, other: Self) {
        for (name, run) in other.0 {
            if self.0.get(&name).is_none_or(|known| known.time < run.time) {
                self.0.insert(name, run);
            }
        }
    }

    /// Reads the status of the `CronJobs`. Returns `None` if no server responds.
    fn of_kubernetes(ui: &Ui, workspace: &Workspace) -> Result<Option<Self>, Failure> {
        let needs = Needs { queries: [CRON_JOBS.to_owned()].into(), ..Needs::default() };
        let observed =
            block_on(connect::observe_hosts(ui, workspace, &needs.on(&workspace.names_with_role("k3s"))))??;
        let mut outputs =
            observed.facts.values().filter_map(|facts| facts.query_outputs.get(CRON_JOBS)?.present());
        let list: Option<Value> = outputs.find_map(|output| serde_json::from_str(output).ok());
        let apps = Application::all(workspace);
        let run = |job: &Value| {
            apps.iter().find(|app| job["metadata"]["namespace"] == app.name())?;
            let time = |key: &str| Some(job["status"][key].as_str()?.parse::<Timestamp>().ok()?.as_second());
            let start = time("lastScheduleTime")?;
            let ended = if time("lastSuccessfulTime") >= Some(start) { "succeeded" } else { "failed" };
            let result = if job["status"]["active"].is_array() { "unfinished" } else { ended }.to_owned();
            Some((job["metadata"]["name"].as_str()?.to_owned(), JobRun { time: start, result, host: None }))
        };
        Ok(list.and_then(|list| Some(Self(list["items"].as_array()?.iter().filter_map(run).collect()))))
    }
}

/// Prints the jobs as JSON, and returns their table, which is empty without jobs. `of_docker` has the runs on Docker nodes.
pub(super) fn table(
    ui: &Ui,
    workspace: &Workspace,
    apps: &[Application<'_>],
    of_docker: LastRuns,
) -> Result<(String, Exit), Failure> {
    let jobs = workspace.inventory.enabled_tables("job");
    let Some(runtime) = apps.first().map(|app| app.runtime).filter(|_| !jobs.is_empty()) else {
        return Ok((String::new(), Exit::Clean));
    };
    let runs = match runtime {
        Runtime::Docker => Some(of_docker),
        Runtime::Nomad => None,
        _ => LastRuns::of_kubernetes(ui, workspace)?,
    };
    let zone = cluster_zone(workspace.inventory.cluster.timezone.as_deref());
    let (zone, mut rows) = (zone.map_err(|message| Failure::new(Reason::Usage, message))?, Vec::new());
    for job in jobs {
        let [name, app, schedule] = ["name", "app", "schedule"].map(|key| job.text(key));
        let run = runs.as_ref().and_then(|runs| runs.0.get(name));
        let time = run.and_then(|run| Timestamp::from_second(run.time).ok());
        let result = run.map_or(if runs.is_some() { "none" } else { "unknown" }, |run| &run.result);
        let host = run.and_then(|run| run.host.as_deref());
        ui.json(&json!({
            "type": "job", "name": name, "app": app, "schedule": schedule,
            "last_run": time.map(|time| time.to_string()), "result": result, "host": host,
        }))?;
        let time = time.map(|time| time.to_zoned_datetime(zone.clone()).strftime("%F %T %Z").to_string());
        rows.push(
            [name, app, schedule, time.as_deref().unwrap_or("-"), result, host.unwrap_or("-")]
                .map(sanitize_line)
                .into(),
        );
    }
    let exit = if runs.is_none() && runtime == Runtime::Kubernetes { Exit::Unreachable } else { Exit::Clean };
    Ok((format_table(&["JOB", "APP", "SCHEDULE", "LAST RUN", "RESULT", "NODE"], &rows), exit))
}
