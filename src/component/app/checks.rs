//! Validation of `[[app]]` that depends on where the applications run.

use crate::base::hint::Hint;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::OPEN_CHOICE;
use crate::inventory::check::components::unmatched_selectors;
use crate::inventory::declaration::constraints::Runtime;
use crate::inventory::product::app::{DockerApp, MAX_CONTAINERS, built_in_apps, cron_schedule, uses_cron};
use crate::inventory::product::built_image::BUILT_IMAGE_PREFIX;
use crate::inventory::product::processes::IMAGE_KEYS;
use crate::inventory::tables::DeclaredTable;
use crate::inventory::value::variable_value::{Part, PartKind};
use crate::inventory::value::volume::{Volume, VolumeKind};

const CODE: &str = "HAC-E265";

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

/// Rejects keys that the inventory's runtime would ignore.
pub(crate) fn keys_of_other_runtime(inventory: &Inventory) -> Vec<Problem> {
    let runtime = match (inventory.k3s.enabled.on(), inventory.has_built_in("docker")) {
        (true, _) => Runtime::Kubernetes,
        (false, true) if inventory.has_built_in("nomad") => Runtime::Nomad,
        (false, true) => Runtime::Docker,
        (false, false) => return Vec::new(),
    };
    let apps = built_in_apps(inventory);
    let settings = inventory
        .catalog
        .components()
        .filter(|component| component.name == "app")
        .flat_map(|app| &app.settings);
    let keys: Vec<&str> = settings
        .filter(|setting| !setting.constraints.allows(runtime))
        .map(|setting| setting.key.name)
        .collect();
    let paths = apps.iter().flat_map(|app| keys.iter().map(|key| app.path_of(key)));
    let problem = |path: String| {
        let message = format!("`{path}` is not available for an application on {}", runtime.title());
        let is_login = path.ends_with(".registry_username");
        let help =
            if is_login { "move the login to a [[k3s.registry]] table".into() } else { Hint::remove_line() };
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
        problems.extend(selected.filter(|host| !app.can_run_on(host)).take(1).map(|host| {
            let (name, table) = if host.has("docker") { ("Nomad", "nomad") } else { ("Docker", "docker") };
            inventory
                .problem(CODE, &path, format!("{} does not run {name}", host.name))
                .help(format!("add the node to `hosts` in [{table}], or select other nodes"))
        }));
    }
    problems
}

/// Rejects the schedule of a job on Kubernetes or Nomad if cron cannot express it.
pub(crate) fn cron_schedules(inventory: &Inventory) -> Vec<Problem> {
    let is_checked = uses_cron(inventory);
    let kind = if inventory.k3s.enabled.on() { "a Kubernetes CronJob" } else { "a periodic Nomad job" };
    let jobs = inventory.enabled_tables("job").into_iter().filter(|_| is_checked);
    let problem = |job: DeclaredTable<'_>| {
        inventory
            .problem(CODE, &job.path_of("schedule"), format!("{kind} cannot express this schedule"))
            .help("omit seconds, years, time zones and `~`, and set either weekdays or days of the month")
    };
    let is_invalid = |schedule: &str| !schedule.is_empty() && cron_schedule(schedule).is_none();
    jobs.filter(|job| is_invalid(job.text("schedule"))).map(problem).collect()
}

/// Rejects a number of replicas that does not fit the nodes of an application on Nomad.
pub(crate) fn nomad_replicas(inventory: &Inventory) -> Vec<Problem> {
    let check = |app: &DockerApp<'_>| {
        let path = Some(app.table.path_of("replicas")).filter(|path| inventory.is_written(path))?;
        let replicas = app.table.values["replicas"].as_u64()?;
        let nodes = inventory.hosts().iter().filter(|host| app.runs_on(host)).count() as u64;
        let rule = if replicas > nodes {
            "each replica needs the port of one node"
        } else if replicas < nodes && inventory.has_built_in("edge") {
            "the edge expects a replica on each node"
        } else {
            return None;
        };
        let message = format!("`{path}` is {replicas}, but {rule}, and the application has {nodes}");
        Some(
            inventory
                .problem(CODE, &path, message)
                .help(Hint::set("set", "replicas", nodes).then(", or change `hosts`")),
        )
    };
    DockerApp::on_nomad(inventory).iter().filter(|app| !app.is_worker()).filter_map(check).collect()
}

/// Rejects a number of replicas that Docker nodes cannot run, or that would let the order of the nodes choose a volume.
pub(crate) fn docker_replicas(inventory: &Inventory) -> Vec<Problem> {
    let check = |app: &DockerApp<'_>| {
        let (table, path) = (&app.table, app.table.path_of("replicas"));
        let counts = app.containers()?;
        let most = counts.values().filter_map(serde_json::Value::as_u64).max()?;
        let has_local_data =
            app.volumes().any(|(_, one)| one.kind != VolumeKind::Export && !one.is_read_only);
        let (message, help) = if table.values["replicas"] == 0 {
            (
                "an application needs at least one replica",
                format!("pause it with `{HACLUSTER} app stop {}`", app.name()),
            )
        } else if most > MAX_CONTAINERS {
            (
                "a node cannot run this many containers",
                format!("choose at most {MAX_CONTAINERS} for each node"),
            )
        } else if most > 1 && table.values["stop_first"] == true {
            ("with `stop_first`, a node can run only one container", "lower `replicas`".to_owned())
        } else if has_local_data && table.texts("hosts").is_empty() {
            ("the application has a volume of its node, so it must name that node", "set `hosts`".to_owned())
        } else {
            return None;
        };
        Some(inventory.problem(CODE, &path, message).help(help))
    };
    DockerApp::standalone(inventory).iter().filter_map(check).collect()
}

/// Rejects a process that names another image or source than its application.
pub(crate) fn own_images(inventory: &Inventory) -> Vec<Problem> {
    let (apps, mut problems) = (built_in_apps(inventory), Vec::new());
    for process in &apps {
        let Some(main) = apps
            .iter()
            .find(|app| app.values["name"] == process.values["part_of"] && app.values["part_of"].is_null())
        else {
            continue;
        };
        let span = |app: &DeclaredTable<'_>, key| inventory.written(&app.path_of(key)).map(|at| at.span);
        for key in IMAGE_KEYS.split(' ').filter(|key| span(process, key) != span(main, key)) {
            let message =
                format!("a process has the image of {}, so it cannot set `{key}`", main.text("name"));
            problems.push(inventory.problem(CODE, &process.path_of(key), message).help(Hint::remove_line()));
        }
    }
    problems
}

/// Rejects the settings of a build that contradict each other or would store a secret in the image.
pub(crate) fn builds(inventory: &Inventory) -> Vec<Problem> {
    let (hosts, mut problems) = (inventory.hosts(), Vec::new());
    for DockerApp { table, .. } in DockerApp::standalone(inventory).iter().filter(|app| app.is_built()) {
        let problem = |key: &str, message: &str| inventory.problem(CODE, &table.path_of(key), message);
        if !table.text("image").starts_with(BUILT_IMAGE_PREFIX) {
            problems.push(
                problem("image", "beside `build`, `image` can only name an earlier build")
                    .help("remove `image` or `build`"),
            );
        }
        if hosts.iter().any(|host| host.name == table.text("build_on") && !host.has("docker")) {
            problems.push(
                problem("build_on", "this node does not run Docker")
                    .help("add the node to `hosts` in [docker]"),
            );
        }
        let arguments = table.values["build_args"].as_object().into_iter().flatten();
        let mut parts = arguments.filter_map(|(_, value)| value.as_str()).flat_map(Part::split);
        if parts.any(|part| part.kind != PartKind::Text) {
            let message = "a build argument cannot have a reference, because the image records its value";
            problems.push(problem("build_args", message).help("move the variable to `env`"));
        }
    }
    problems
}

/// Reports a writable volume of which each of several nodes has its own copy. That is only a warning if the
/// application lists its nodes.
pub(crate) fn separate_volumes(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let is_separate =
        |(_, volume): &(&str, Volume<'_>)| volume.kind != VolumeKind::Export && !volume.is_read_only;
    let check = |app: &DockerApp<'_>| {
        let nodes: Vec<_> = hosts.iter().filter(|host| app.runs_on(host)).collect();
        let (target, _) = app.volumes().find(is_separate).filter(|_| nodes.len() > 1)?;
        let message = format!(
            "each of the {} nodes has its own {target}, so its files differ between them",
            nodes.len()
        );
        let help = Hint::set("set", "hosts", format!("[\"{}\"]", nodes[0].name))
            .then(", or use storage that the nodes share, such as an NFS export");
        let path = app.table.path_of("volumes");
        let problem = if inventory.is_written(&app.table.path_of("hosts")) {
            inventory.problem("HAC-W463", &path, message).warning()
        } else {
            inventory.problem(OPEN_CHOICE, &path, message)
        };
        Some(problem.help(help))
    };
    DockerApp::all(inventory).iter().filter_map(check).collect()
}

/// Requires consent to backups of volumes that are in use, because Nomad's containers cannot stop for them.
pub(crate) fn live_backups(inventory: &Inventory) -> Vec<Problem> {
    let excluded = inventory.setting("data_backup.exclude").and_then(|names| names.as_array());
    let is_open = |app: &&DockerApp<'_>| {
        let store = format!("app-{}", app.name());
        inventory.has_built_in("data_backup")
            && !excluded.is_some_and(|names| names.contains(&store.into()))
            && app.writable_directories().next().is_some()
            && app.table.text("volume_backup") != "live"
    };
    let problem = |app: &DockerApp<'_>| {
        let message =
            "on Nomad, a backup copies these volumes while they change, which can corrupt a database file";
        let help =
            Hint::set("set", "volume_backup", "\"live\"").then(" if the files never change, such as uploads");
        inventory.problem(OPEN_CHOICE, &app.table.path_of("volumes"), message).help(help)
    };
    DockerApp::on_nomad(inventory).iter().filter(is_open).map(problem).collect()
}
