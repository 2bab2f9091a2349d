//! The applications that run as Docker containers, with their nodes and ports, and the schedules of
//! jobs on Kubernetes or Nomad.

use std::path::Path;

use serde_json::{Value as Json, json};

use crate::inventory::host::Host;
use crate::inventory::product::app_files::AppFile;
use crate::inventory::product::postgres::objects::{PostgresInstance, PostgresUser};
use crate::inventory::reader::Spans;
use crate::inventory::tables::{DeclaredTable, Tables};
use crate::inventory::value::volume::{Volume, VolumeKind, is_system_path};

/// The first default `node_port`. The defaults end below the `NodePort` and ephemeral port ranges.
const FIRST_DEFAULT_PORT: u16 = 20_000;
const DEFAULT_PORT_COUNT: u16 = 10_000;
/// The number of containers that the addresses of a node's slots allow.
pub(crate) const MAX_CONTAINERS: u64 = 250;
/// The directory of the named volumes on a Docker node.
const VOLUMES_DIR: &str = "/var/lib/hacluster-volumes";

/// Reads the configuration files of all applications, relative to the file `inventory`.
pub(crate) fn read_app_files(inventory: &Path, tables: &Tables) -> Vec<AppFile> {
    let mut files = Vec::new();
    for app in built_in_apps(tables) {
        files.extend(AppFile::read_all(
            inventory,
            app.text("name"),
            &app.path_of("files"),
            &app.values["files"],
        ));
    }
    files
}

/// An enabled `[[app]]` table of an inventory without Kubernetes.
#[derive(Debug, Clone)]
pub(crate) struct DockerApp<'t> {
    pub(crate) table: DeclaredTable<'t>,
    /// Whether Nomad places the containers. Otherwise, each node runs one under systemd.
    pub(crate) is_on_nomad: bool,
}

impl<'t> DockerApp<'t> {
    pub(crate) fn all(tables: &'t Tables) -> Vec<Self> {
        let uses_docker = !tables.k3s.enabled.on() && tables.has_built_in("docker");
        let apps = tables.enabled_tables("app").into_iter().filter(|_| uses_docker);
        apps.map(|table| Self { table, is_on_nomad: tables.has_built_in("nomad") }).collect()
    }

    /// Returns the applications that run under systemd.
    pub(crate) fn standalone(tables: &'t Tables) -> Vec<Self> {
        Self::all(tables).into_iter().filter(|app| !app.is_on_nomad).collect()
    }

    pub(crate) fn on_nomad(tables: &'t Tables) -> Vec<Self> {
        Self::all(tables).into_iter().filter(|app| app.is_on_nomad).collect()
    }

    pub(crate) fn name(&self) -> &'t str {
        self.table.text("name")
    }

    /// Returns whether hacluster builds the image from source.
    pub(crate) fn is_built(&self) -> bool {
        self.table.values["build"].is_string()
    }

    pub(crate) fn is_worker(&self) -> bool {
        self.table.values["worker"] == true
    }

    /// Returns the number of containers by node, if the application has `replicas`.
    pub(crate) fn containers(&self) -> Option<&'t serde_json::Map<String, Json>> {
        self.table.values.get("containers")?.as_object()
    }

    pub(crate) fn can_run_on(&self, host: &Host) -> bool {
        host.has("docker") && (!self.is_on_nomad || host.has("nomad"))
    }

    pub(crate) fn runs_on(&self, host: &Host) -> bool {
        if let Some(containers) = self.containers() {
            return containers.contains_key(&host.name);
        }
        let selectors = self.table.texts("hosts");
        self.can_run_on(host)
            && (selectors.is_empty() || selectors.iter().any(|one| host.is_selected_by(one)))
    }

    /// Returns the port on the node's address. The default depends only on the name, so that adding or
    /// reordering applications changes no port.
    pub(crate) fn node_port(&self) -> u16 {
        let mix = |hash: u32, byte: u8| (hash * 31 + u32::from(byte)) % u32::from(DEFAULT_PORT_COUNT);
        let offset = u16::try_from(self.name().bytes().fold(0, mix)).unwrap_or_default();
        self.table.port("node_port").unwrap_or(FIRST_DEFAULT_PORT + offset)
    }

    /// Returns the table for templates, with the effective `node_port` and the list `nodes`.
    pub(crate) fn variables(&self, hosts: &[Host]) -> Json {
        let nodes = hosts.iter().filter(|host| self.runs_on(host));
        let mut variables = self.table.values.clone();
        variables["node_port"] = json!(self.node_port());
        variables["nodes"] =
            nodes.map(|host| json!({ "name": host.name, "address": host.address })).collect();
        variables["writable_directories"] = self.writable_directories().collect();
        if !self.is_on_nomad {
            self.add_volumes(&mut variables);
        }
        variables
    }

    /// Returns the directories of the node in which the application can keep data.
    pub(crate) fn writable_directories(&self) -> impl Iterator<Item = &'t str> + use<'t> {
        let writable = self.volumes().map(|(_, volume)| volume).filter(|volume| !volume.is_read_only);
        writable
            .filter(|volume| volume.kind == VolumeKind::Directory && !is_system_path(volume.source.as_ref()))
            .map(|volume| volume.source)
    }

    /// Returns the volumes by mount path.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = (&'t str, Volume<'t>)> + use<'t> {
        let volumes = self.table.values["volumes"].as_object().into_iter().flatten();
        volumes.filter_map(|(target, text)| Some((target.as_str(), Volume::parse(text.as_str()?))))
    }

    /// Replaces each volume with its directory or export, and lists the named and the read-only ones.
    fn add_volumes(&self, variables: &mut Json) {
        let (mut named, mut read_only) = (Vec::new(), Vec::new());
        for (target, Volume { kind, source, is_read_only }) in self.volumes() {
            let is_named = kind == VolumeKind::Named;
            variables["volumes"][target] =
                json!(if is_named { format!("{VOLUMES_DIR}/{source}") } else { source.to_owned() });
            named.extend(is_named.then_some(target));
            read_only.extend(is_read_only.then_some(target));
        }
        variables["named_volumes"] = json!(named);
        variables["read_only_volumes"] = json!(read_only);
    }
}

/// Sets `containers` for each application on Docker nodes that has `replicas`. Earlier nodes get the remainder.
pub(crate) fn place_replicas(tables: &mut Tables, hosts: &[Host], spans: &Spans) {
    let place = |app: &DockerApp<'_>| {
        spans.get(&app.table.path_of("replicas"))?;
        let replicas = app.table.values["replicas"].as_u64()?.max(1);
        let nodes: Vec<_> = hosts.iter().filter(|host| app.runs_on(host)).collect();
        let share = |(index, host): (u64, &&Host)| {
            (host.name.clone(), json!((replicas - index).div_ceil(nodes.len() as u64)))
        };
        Some((app.name().to_owned(), (0..replicas).zip(&nodes).map(share).collect()))
    };
    let placed: Vec<(String, Json)> = DockerApp::standalone(tables).iter().filter_map(place).collect();
    for (name, containers) in placed {
        tables.set_derived("app", &name, "containers", &containers);
    }
}

/// Returns the applications, unless the table `app` belongs to an unrelated playbook of the user.
pub(crate) fn built_in_apps(tables: &Tables) -> Vec<DeclaredTable<'_>> {
    tables.enabled_tables("app").into_iter().filter(|_| tables.has_built_in("app")).collect()
}

/// Returns the user as which the application logs in to its database.
pub(crate) fn database_user<'t>(tables: &'t Tables, app: &DeclaredTable<'_>) -> Option<&'t PostgresUser> {
    let (postgres, cluster) = (&tables.postgres, PostgresInstance::Cluster);
    let database =
        postgres.database.iter().find(|one| one.instance == cluster && *one.name == *app.text("database"))?;
    postgres.user.iter().find(|user| user.instance == cluster && user.name == database.owner)
}

/// Returns whether an application logs in as `user`.
pub(crate) fn has_app(tables: &Tables, user: &PostgresUser) -> bool {
    let mut users = built_in_apps(tables).into_iter().filter_map(|app| database_user(tables, &app));
    users.any(|own| (&own.name, own.instance) == (&user.name, user.instance))
}

/// Returns the secrets of the applications' database users that have `gradual_rotation`.
pub(crate) fn gradual_passwords(tables: &Tables) -> Vec<&str> {
    let users = built_in_apps(tables).into_iter().filter_map(|app| database_user(tables, &app));
    users
        .filter(|user| user.gradual_rotation == Some(true))
        .filter_map(|user| Some(user.password.as_ref()?.name()))
        .collect()
}

/// Returns the name and database number of each application that has its own Redis user.
pub(crate) fn redis_apps(tables: &Tables) -> Json {
    let user = |app: &DeclaredTable<'_>| {
        Some(json!({ "name": app.text("name"), "database": app.values["redis_database"].as_u64()? }))
    };
    built_in_apps(tables).iter().filter_map(user).collect()
}

/// Returns the tables of the applications that the Kubernetes ingress serves.
pub(crate) fn ingress_apps(tables: &Tables) -> Json {
    let is_served = tables.ingress.enabled.on() && tables.has_built_in("app");
    let apps =
        tables.enabled_tables("app").into_iter().filter(|app| is_served && app.values["worker"] != true);
    apps.map(|app| app.values.clone()).collect()
}

/// Returns whether the `[[job]]` tables run on a scheduler that takes cron syntax.
pub(crate) fn uses_cron(tables: &Tables) -> bool {
    (tables.k3s.enabled.on() || tables.has_built_in("nomad")) && tables.has_built_in("job")
}

/// Returns the tables of the jobs on Kubernetes or Nomad, each with its schedule in cron syntax.
pub(crate) fn cron_jobs(tables: &Tables) -> Json {
    let is_cron = uses_cron(tables);
    let convert = |job: DeclaredTable<'_>| {
        let mut values = job.values.clone();
        values["schedule"] = json!(cron_schedule(job.text("schedule")));
        values
    };
    tables.enabled_tables("job").into_iter().filter(|_| is_cron).map(convert).collect()
}

/// Converts a valid systemd calendar event to the schedule of a `CronJob`, if one is equivalent.
pub(crate) fn cron_schedule(calendar: &str) -> Option<String> {
    let calendar = match calendar {
        "minutely" => "*:*",
        "hourly" => "*:00",
        "daily" => "00:00",
        "weekly" => "Mon",
        "monthly" => "*-01",
        "quarterly" => "1,4,7,10-01",
        "semiannually" => "1,7-01",
        "yearly" | "annually" => "01-01",
        other => other,
    };
    let mut words = calendar.split_ascii_whitespace().peekable();
    let weekdays = words.next_if(|word| word.starts_with(char::is_alphabetic));
    let date = words.next_if(|word| !word.contains(':')).unwrap_or("*-*");
    let time = words.next().unwrap_or("00:00");
    let (["*", month, day] | [month, day]) = date.split('-').collect::<Vec<_>>()[..] else { return None };
    let ([hour, minute, "0" | "00"] | [hour, minute]) = time.split(':').collect::<Vec<_>>()[..] else {
        return None;
    };
    // With both a weekday and a day, systemd requires both to match, and cron either.
    if words.next().is_some() || date.contains('~') || (weekdays.is_some() && day != "*") {
        return None;
    }
    let weekdays = weekdays.map_or(Some("*".to_owned()), cron_weekdays)?;
    Some(format!("{minute} {hour} {day} {month} {weekdays}").replace("..", "-"))
}

/// Expands ranges into a list, because a week ends with Sunday in systemd and starts with it in cron.
fn cron_weekdays(text: &str) -> Option<String> {
    const DAYS: [&str; 7] = ["MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"];
    let position = |day: &str| DAYS.iter().position(|name| day.to_ascii_uppercase().starts_with(name));
    let mut days = Vec::new();
    for part in text.split(',') {
        let (first, last) = part.split_once("..").or_else(|| part.split_once('-')).unwrap_or((part, part));
        days.extend_from_slice(DAYS.get(position(first)?..=position(last)?)?);
    }
    Some(days.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calendar_events_convert_to_cron_only_if_the_meaning_is_the_same() {
        for (calendar, cron) in [
            ("03:30", "30 03 * * *"),
            ("*:0/15", "0/15 * * * *"),
            ("weekly", "00 00 * * MON"),
            ("quarterly", "00 00 01 1,4,7,10 *"),
            ("Fri..Sunday *-*-* 8..17:00:00", "00 8-17 * * FRI,SAT,SUN"),
        ] {
            assert_eq!(cron_schedule(calendar).as_deref(), Some(cron));
        }
        for calendar in ["*:*:30", "2030-01-01", "Mon *-*-01", "*-02~01", "03:30 UTC", "*-*-01 UTC"] {
            assert_eq!(cron_schedule(calendar), None, "{calendar}");
        }
    }
}
