//! `app list` and `app releases`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::json;

use super::jobs::{self, JobRun, LastRuns};
use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on;
use crate::component::app::impact;
use crate::component::app::operations::Application;
use crate::component::app::releases::{self, Release};
use crate::component::pgbackrest::cluster_zone;
use crate::connection::connect;
use crate::exec::Provenance;
use crate::facts::{Facts, Needs};
use crate::inventory::declaration::constraints::Runtime;
use crate::project::state_dir::recorded_runs;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::sanitize::sanitize_line;
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The releases of one application.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The releases of each node that reported them. The journals of this machine have an empty name.
    by_node: BTreeMap<String, Vec<Release>>,
    /// The nodes whose releases could not be read.
    unknown: Vec<String>,
    is_stopped: bool,
    last_runs: LastRuns,
}

/// One application in the output of the program `app.overview`.
#[derive(Debug, Default, Deserialize)]
struct Overview {
    releases: Vec<Release>,
    is_stopped: bool,
    jobs: BTreeMap<String, JobRun>,
}

impl History {
    pub(super) fn read(
        ui: &Ui,
        workspace: &Workspace,
        apps: &[Application<'_>],
    ) -> Result<Vec<Self>, Failure> {
        if apps.iter().any(|app| app.runtime != Runtime::Docker) {
            let runs = recorded_runs(&workspace.file, workspace.name())?;
            let of_app = |app: &Application<'_>| Self {
                by_node: [(String::new(), releases::from_journals(&runs, app.name()))].into(),
                is_stopped: app.table.values["stopped"] == true,
                ..Self::default()
            };
            return Ok(apps.iter().map(of_app).collect());
        }
        let query = node_package::query("app.overview", []);
        let nodes: Vec<&str> = apps.iter().flat_map(|app| app.nodes.clone()).collect();
        let needs = Needs { queries: [query.clone()].into(), ..Needs::default() }.on(&nodes);
        let observed = block_on(connect::observe_hosts(ui, workspace, &needs))??;
        let parse = |(node, facts): (String, Facts)| {
            Some((node, serde_json::from_str(facts.query_outputs.get(&query)?.present()?).ok()?))
        };
        let mut overviews: BTreeMap<String, BTreeMap<String, Overview>> =
            observed.facts.into_iter().filter_map(parse).collect();
        let of_app = |app: &Application<'_>| {
            let mut history = Self::default();
            for node in app.nodes.iter().map(|node| (*node).to_owned()) {
                let Some(all) = overviews.get_mut(&node) else {
                    history.unknown.push(node);
                    continue;
                };
                let overview = all.remove(app.name()).unwrap_or_default();
                history.is_stopped |= overview.is_stopped;
                history.last_runs.add(&node, overview.jobs);
                history.by_node.insert(node, overview.releases);
            }
            history
        };
        Ok(apps.iter().map(of_app).collect())
    }

    pub(super) fn releases(&self) -> Vec<Release> {
        releases::merge(self.by_node.values().cloned())
    }

    /// Returns the nodes by the image of their latest successful release.
    fn current(&self) -> BTreeMap<&str, Vec<&str>> {
        let mut current = BTreeMap::<_, Vec<_>>::new();
        for (node, releases) in &self.by_node {
            if let Some(release) = releases.iter().rfind(|release| release.ok) {
                current
                    .entry(&*release.image)
                    .or_default()
                    .extend(Some(&**node).filter(|node| !node.is_empty()));
            }
        }
        current
    }

    /// Warns about the nodes that did not report, and returns the exit status.
    fn report_unknown(&self, ui: &Ui, name: &str) -> Exit {
        if self.unknown.is_empty() {
            return Exit::Clean;
        }
        let nodes = self.unknown.join(", ");
        ui.print_error(&format!("warning: cannot read the releases of {name} on {nodes}, which is unreachable or needs `{HACLUSTER} apply`"));
        Exit::Unreachable
    }
}

pub(super) fn list(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let (apps, mut rows, mut exit) = (Application::all(workspace), Vec::new(), Exit::Clean);
    let (mut holds, mut last_runs) = (String::new(), LastRuns::default());
    for (app, history) in apps.iter().zip(History::read(ui, workspace, &apps)?) {
        let (name, current) = (app.name(), history.current());
        let names = app.table.texts("names").into_iter().filter(|_| app.table.values["worker"] != true);
        let urls: Vec<String> =
            names.map(|host| format!("https://{host}{}", app.table.text("path"))).collect();
        let hold = impact::hold(&workspace.inventory, &app.table);
        ui.json(&json!({ "type": "app", "name": name, "released": current, "unknown": history.unknown, "urls": urls, "is_held": hold.is_some(), "is_stopped": history.is_stopped, "part_of": app.table.values["part_of"] }))?;
        holds.extend(hold.map(|text| format!("{text}.\n")));
        holds.extend(
            history
                .is_stopped
                .then(|| format!("{name} is stopped. `{HACLUSTER} app start {name}` starts it.\n")),
        );
        let row = |image: &str, nodes: &[&str]| {
            vec![name.to_owned(), sanitize_line(image), nodes.join(","), urls.join(" ")]
        };
        rows.extend(current.iter().map(|(image, nodes)| row(image, nodes)));
        rows.extend(current.is_empty().then(|| row("-", &[])));
        exit = exit.max(history.report_unknown(ui, name));
        last_runs.extend(history.last_runs);
    }
    let (jobs, jobs_exit) = jobs::table(ui, workspace, &apps, last_runs)?;
    let parts = [format_table(&["APP", "RELEASED", "NODES", "URL"], &rows), jobs, holds];
    let parts = parts.iter().map(|part| part.trim_end()).filter(|part| !part.is_empty());
    let (table, exit) = (parts.collect::<Vec<_>>().join("\n\n"), exit.max(jobs_exit));
    ui.print(if apps.is_empty() { "The inventory has no applications." } else { &table })?;
    Ok(exit)
}

pub(super) fn releases(ui: &Ui, workspace: &Workspace, name: &str) -> Result<Exit, Failure> {
    let history =
        History::read(ui, workspace, &[Application::find(workspace, name)?])?.pop().unwrap_or_default();
    let zone = cluster_zone(workspace.inventory.cluster.timezone.as_deref());
    let zone = zone.map_err(|message| Failure::new(Reason::Usage, message))?;
    let (releases, current, mut rows) = (history.releases(), history.current(), Vec::new());
    for (index, Release { time, image, ok, origin }) in releases.iter().enumerate() {
        let is_latest = !releases[index + 1..].iter().any(|later| later.ok && later.image == *image);
        let result = match ok {
            true if is_latest && current.contains_key(&**image) => "current",
            true => "replaced",
            false => "failed",
        };
        let time = Timestamp::from_second(*time).unwrap_or_default();
        let Provenance { user, commit, subject, has_uncommitted_changes } = origin;
        ui.json(&json!({
            "type": "release", "app": name, "time": time.to_string(), "image": image, "result": result, "user": user,
            "commit": commit, "subject": subject, "has_uncommitted_changes": has_uncommitted_changes,
        }))?;
        let time = time.to_zoned_datetime(zone.clone()).strftime("%F %T %Z").to_string();
        let [user, commit] = origin.cells();
        let cells = [&*time, image, result, &user, &commit, subject.as_deref().unwrap_or_default()];
        rows.push(cells.map(sanitize_line).into());
    }
    let table = format_table(&["TIME", "IMAGE", "RESULT", "USER", "COMMIT", "SUBJECT"], &rows);
    ui.print(if rows.is_empty() { "No release is recorded." } else { &table })?;
    Ok(history.report_unknown(ui, name))
}
