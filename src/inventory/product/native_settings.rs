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

/// Returns the name and type of each known setting of a table such as `redis.parameters`.
pub(crate) fn known_settings(table: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    CATALOG.lines().filter_map(move |line| line.strip_prefix(table)?.strip_prefix('\t')?.split_once('\t'))
}

/// Returns the key of `table` that holds a setting of its service. `word` has underscores between its parts.
pub(crate) fn key_for(table: &str, word: &str) -> Option<String> {
    let is_named = |name: &str| name.replace(['-', ' '], "_") == word;
    let postgres = || postgres_settings::rows(word).find(|setting| setting.is_settable());
    match table {
        "postgres" | "timescaledb" | "postgres.user" | "postgres.database" => {
            Some(format!("parameters.{}", postgres()?.name))
        }
        "node" | "truenas" => Some(format!("postgres_parameters.{}", postgres()?.name)),
        "docker" => Some(format!("daemon.{}", DOCKER_DAEMON_KEYS.into_iter().find(|name| is_named(name))?)),
        _ => {
            let (name, kind) =
                known_settings(&format!("{table}.parameters")).find(|(name, _)| is_named(name))?;
            match kind.strip_prefix("key:") {
                Some(path) => path.rsplit('.').next().map(str::to_owned),
                None => (kind != "managed").then(|| format!("parameters.{}", toml_edit::Key::new(name))),
            }
        }
    }
}
