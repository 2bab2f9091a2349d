//! The settings of the services' own configuration files, and their place in the inventory.
//!
//! `service_parameters.tsv` lists the names and types for `PgBouncer`, `HAProxy`, Redis and Sentinel.

use super::postgres_settings;

const CATALOG: &str = include_str!("service_parameters.tsv");

/// The common keys of Docker's `daemon.json` that hacluster does not manage. Docker has further keys.
pub(crate) const DOCKER_DAEMON_KEYS: [&str; 26] = [
    "builder",
    "cgroup-parent",
    "data-root",
    "debug",
    "default-runtime",
    "default-shm-size",
    "default-ulimits",
    "dns",
    "dns-opts",
    "dns-search",
    "exec-opts",
    "experimental",
    "features",
    "insecure-registries",
    "ip-masq",
    "ipv6",
    "log-driver",
    "log-level",
    "max-concurrent-downloads",
    "metrics-addr",
    "mtu",
    "registry-mirrors",
    "runtimes",
    "storage-driver",
    "userland-proxy",
    "userns-remap",
];

pub(crate) enum NativeSetting {
    /// The user cannot change the setting.
    Managed,
    /// This key of the same table covers the setting.
    Key(&'static str),
    /// The setting is the entry `name` of the free-form key `table`.
    Entry { table: &'static str, name: &'static str, is_number: bool },
}

/// Returns the name and type of each known setting of a table such as `redis.parameters`.
pub(crate) fn known_settings(table: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    CATALOG.lines().filter_map(move |line| line.strip_prefix(table)?.strip_prefix('\t')?.split_once('\t'))
}

/// Looks up a setting of the service that `table` configures. `word` has underscores between its parts.
pub(crate) fn find(table: &str, word: &str) -> Option<NativeSetting> {
    let is_named = |name: &str| name.replace(['-', ' '], "_") == word;
    let entry =
        |table: &'static str, name: &'static str| NativeSetting::Entry { table, name, is_number: false };
    let postgres = || postgres_settings::rows(word).find(|setting| setting.is_settable());
    match table {
        "postgres" | "timescaledb" => Some(entry("parameters", postgres()?.name)),
        "postgres.user" | "postgres.database" => {
            let setting = postgres().filter(|setting| ["user", "superuser"].contains(&setting.context))?;
            Some(entry("parameters", setting.name))
        }
        "node" | "truenas" => Some(entry("postgres_parameters", postgres()?.name)),
        "docker" => Some(entry("daemon", DOCKER_DAEMON_KEYS.into_iter().find(|name| is_named(name))?)),
        _ => {
            let parameters = format!("{table}.parameters");
            let (name, kind) = known_settings(&parameters).find(|(name, _)| is_named(name))?;
            let is_number = ["integer", "signed", "seconds", "flag"].contains(&kind);
            Some(match kind.strip_prefix("key:") {
                Some(path) => NativeSetting::Key(path.rsplit('.').next()?),
                None if kind == "managed" => NativeSetting::Managed,
                None => NativeSetting::Entry { table: "parameters", name, is_number },
            })
        }
    }
}
