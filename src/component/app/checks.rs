//! Validation of `[[app]]` that depends on where the applications run.

use super::config::{DockerApp, cron_schedule};
use crate::inventory::Inventory;
use crate::inventory::check::components::unmatched_selectors;
use crate::inventory::tables::DeclaredTable;
use crate::problem::Problem;

const CODE: &str = "HAC-E265";
const KUBERNETES_ONLY: &[&str] = &[
    "replicas",
    "max_replicas",
    "liveness",
    "cpu_target",
    "spread",
    "quota",
    "network_policy",
    "cluster_env",
];
const DOCKER_ONLY: &[&str] = &["hosts", "node_port", "path", "registry_username"];

/// Requires `[k3s]` with `[ingress]`, or `[docker]`.
pub(crate) fn missing_runtime(inventory: &Inventory) -> Vec<Problem> {
    let apps = built_in_apps(inventory);
    let (message, help) = if apps.is_empty() {
        return Vec::new();
    } else if inventory.k3s.enabled.on() {
        if inventory.ingress.enabled.on() || apps.iter().all(|app| app.values["worker"] == true) {
            return Vec::new();
        }
        ("[app] requires [ingress], which is not enabled", "add the table [ingress], or remove [app]")
    } else if inventory.has_built_in("docker") {
        return Vec::new();
    } else {
        (
            "[app] requires [docker] or [k3s], and neither is enabled",
            "add one of these tables, or remove [app]",
        )
    };
    vec![inventory.problem("HAC-E046", "app", message).help(help)]
}

/// Returns the applications, unless the table `app` belongs to an unrelated playbook of the user.
fn built_in_apps(inventory: &Inventory) -> Vec<DeclaredTable<'_>> {
    inventory.enabled_tables("app").into_iter().filter(|_| inventory.has_built_in("app")).collect()
}

/// Rejects keys that the inventory's runtime would ignore.
pub(crate) fn keys_of_other_runtime(inventory: &Inventory) -> Vec<Problem> {
    let (keys, runtime) = match (inventory.k3s.enabled.on(), inventory.has_built_in("docker")) {
        (true, _) => (DOCKER_ONLY, "Kubernetes"),
        (false, true) => (KUBERNETES_ONLY, "Docker nodes"),
        (false, false) => return Vec::new(),
    };
    let apps = built_in_apps(inventory);
    let paths = apps.iter().flat_map(|app| keys.iter().map(|key| app.path_of(key)));
    let problem = |path: String| {
        let message = format!("`{path}` is not available for an application on {runtime}");
        let is_login = path.ends_with(".registry_username");
        let help = if is_login { "move the login to a [[k3s.registry]] table" } else { "remove the line" };
        inventory.problem(CODE, &path, message).help(help)
    };
    paths.filter(|path| inventory.is_written(path)).map(problem).collect()
}

/// Rejects a `hosts` list that selects no node, or a node without Docker.
pub(crate) fn placement(inventory: &Inventory) -> Vec<Problem> {
    let (hosts, mut problems) = (inventory.hosts(), Vec::new());
    for app in DockerApp::all(inventory) {
        let (path, selectors) = (app.table.path_of("hosts"), app.table.texts("hosts"));
        problems.extend(unmatched_selectors(inventory, &path, &selectors));
        let selected = hosts.iter().filter(|host| selectors.iter().any(|one| host.is_selected_by(one)));
        problems.extend(selected.filter(|host| !host.has("docker")).take(1).map(|host| {
            inventory
                .problem(CODE, &path, format!("{} does not run Docker", host.name))
                .help("add the node to `hosts` in [docker], or select other nodes")
        }));
    }
    problems
}

/// Rejects the schedule of a job on Kubernetes if cron cannot express it.
pub(crate) fn cron_schedules(inventory: &Inventory) -> Vec<Problem> {
    let is_checked = inventory.k3s.enabled.on() && inventory.has_built_in("job");
    let jobs = inventory.enabled_tables("job").into_iter().filter(|_| is_checked);
    let problem = |job: DeclaredTable<'_>| {
        inventory
            .problem(CODE, &job.path_of("schedule"), "a Kubernetes CronJob cannot express this schedule")
            .help("omit seconds, years, time zones and `~`, and set either weekdays or days of the month")
    };
    let is_invalid = |schedule: &str| !schedule.is_empty() && cron_schedule(schedule).is_none();
    jobs.filter(|job| is_invalid(job.text("schedule"))).map(problem).collect()
}
