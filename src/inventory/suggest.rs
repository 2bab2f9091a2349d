//! Suggestions for unknown keys, tables and values.

use super::key::{Key, join_path};
use super::schema::Schema;

/// Names that other tools use, each with hacluster's name. A dotted name is a key in a table.
const SYNONYMS: &[(&str, &str)] = &[
    ("ip", "address"),
    ("ip_address", "address"),
    ("host", "address"),
    ("hostname", "name"),
    ("nodes", "node"),
    ("hosts", "node"),
    ("servers", "node"),
    ("postgresql", "postgres"),
    ("pg", "postgres"),
    ("patroni", "postgres"),
    ("vips", "vip"),
    ("keepalived", "vip"),
    ("nas", "truenas"),
    ("vrid", "vip.virtual_router_id"),
    ("tunnel", "cloudflare"),
    ("cloudflared", "cloudflare"),
    ("traefik", "ingress"),
    ("timescale", "timescaledb"),
    ("cidr", "subnet"),
    ("ssh_user", "ssh.user"),
    ("private_key", "ssh.key"),
    ("ntp", "ntp_servers"),
    ("strict", "synchronous_mode_strict"),
    ("priority", "failover_priority"),
    ("environment", "env"),
    ("cmd", "command"),
    ("args", "command"),
    ("cpus", "cpu_limit"),
    ("mem_limit", "memory"),
    ("memory_limit", "memory"),
    ("memory", "maxmemory"),
    ("healthcheck", "health"),
    ("health_check", "health"),
    ("container_port", "port"),
    ("cron", "schedule"),
    ("domain", "names"),
    ("domains", "names"),
    ("hostname", "names"),
    ("hostnames", "names"),
    ("domains", "hostnames"),
    ("nodes", "hosts"),
    ("node", "host"),
    ("username", "user"),
    ("user", "username"),
    ("tz", "timezone"),
    ("smarthost", "smtp"),
];

/// The keys and tables that hacluster no longer accepts. Each entry is the parent table, the key and advice
/// for the user.
const REMOVED_KEYS: &[(&str, &str, &str)] = &[
    ("backup", "schedule", "set `full` and `differential` instead, for example full = \"Sun 02:00 UTC\""),
    ("timescaledb", "mode", "remove the line: [timescaledb] is always a separate server"),
    (
        "truenas",
        "platform",
        "remove the line if the NAS runs Debian; for TrueNAS SCALE, see `hacluster explain truenas.runs_on`",
    ),
    ("timescaledb", "readers", TIMESCALEDB_ADVICE),
    ("timescaledb", "databases", TIMESCALEDB_ADVICE),
    ("ingress", "controller", NGINX_ADVICE),
    ("ingress", "class", NGINX_ADVICE),
    ("", "nginx", NGINX_ADVICE),
    ("", "ingress-nginx", NGINX_ADVICE),
    ("", "ingress_nginx", NGINX_ADVICE),
];

const TIMESCALEDB_ADVICE: &str = "declare users and databases in [[postgres.user]] and [[postgres.database]], with instance = \"timescaledb\"";

const NGINX_ADVICE: &str = "remove this setting: [ingress] installs Traefik, because ingress-nginx was retired in March 2026; set nginx = true in [ingress] to serve ingress-nginx resources";

/// Returns the closest of `known`, if its edit distance is at most a third of the length of `word`. A
/// distance of 1 is always accepted.
pub fn nearest<'w>(word: &str, known: impl Iterator<Item = &'w str>) -> Option<&'w str> {
    let limit = (word.chars().count() / 3).max(1);
    known
        .map(|candidate| {
            (strsim::damerau_levenshtein(&word.to_lowercase(), &candidate.to_lowercase()), candidate)
        })
        .filter(|(distance, _)| *distance <= limit)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

/// Returns true if `word` is a misspelling of `key`.
pub(super) fn is_misspelling(word: &str, key: &str) -> bool {
    nearest(word, [key].into_iter()).is_some()
}

/// Returns true if an earlier release had the key `word` in `table`.
pub(super) fn is_removed(table: &str, word: &str) -> bool {
    REMOVED_KEYS.iter().any(|(of, key, _)| (*of, *key) == (table, word))
}

/// Returns the key among `keys` for which `word` is a misspelling, a synonym, or the name without its unit.
pub(super) fn intended_key<'k>(word: &str, keys: &'k [Key]) -> Option<&'k str> {
    let own = || keys.iter().map(|key| key.name);
    let synonym = || {
        let mut synonyms = SYNONYMS.iter().filter(|(synonym, _)| *synonym == word);
        synonyms.find_map(|(_, canonical)| own().find(|key| Some(*key) == canonical.rsplit('.').next()))
    };
    // As in `retention` for `retention_days`.
    let with_unit = || {
        let is_unit = |rest: &str| ["_days", "_mib", "_gib", "_milliseconds"].contains(&rest);
        own().find(|key| key.strip_prefix(word).is_some_and(is_unit))
    };
    nearest(word, own()).or_else(synonym).or_else(with_unit)
}

/// Returns the hint for an unknown key. Searches its own table, then the synonyms, then all tables.
///
/// `fits` returns true if a key of another table could take the unknown key's value, so that the hint can
/// suggest moving the line there.
pub(super) fn unknown(
    schema: &Schema,
    table: &str,
    word: &str,
    keys: &[Key],
    fits: impl Fn(&str, &Key) -> bool,
) -> String {
    if let Some((_, _, advice)) = REMOVED_KEYS.iter().find(|(of, key, _)| (*of, *key) == (table, word)) {
        return (*advice).to_owned();
    }
    if let Some(near) = intended_key(word, keys) {
        return format!("did you mean `{}`?", styled(schema, table, near));
    }
    let synonym = SYNONYMS.iter().find(|(synonym, _)| *synonym == word).map(|(_, canonical)| *canonical);
    if let Some((other, key)) = synonym.and_then(|canonical| canonical.split_once('.')) {
        return format!("did you mean `{key}` in {}?", schema.bracketed(other));
    }
    if !table.is_empty() && schema.is_table(word) {
        let header = schema.bracketed(word);
        return format!("{header} is a separate table: write {header} on its own line, with its keys below");
    }
    let other_tables: Vec<String> = schema
        .tables()
        .filter(|(name, keys)| {
            ![table, ""].contains(name) && keys.iter().any(|key| key.name == word && fits(name, key))
        })
        .map(|(name, _)| schema.bracketed(name))
        .collect();
    if !other_tables.is_empty() {
        return format!("`{word}` belongs in {}", other_tables.join(" or "));
    }
    let all: Vec<&str> = keys.iter().map(|key| key.name).collect();
    format!("valid keys: {}", all.join(", "))
}

/// Returns a key as it is written: as a header if it is a table.
pub(super) fn styled(schema: &Schema, table: &str, key: &str) -> String {
    let path = join_path(table, key);
    if table.is_empty() || schema.is_table(&path) { schema.bracketed(&path) } else { key.to_owned() }
}

pub(super) fn example_table(schema: &Schema, table: &str) -> String {
    match table {
        "cluster" => "[cluster] with a line name = \"home\"".to_owned(),
        "network" => "[network] with a line subnet = \"192.168.15.0/24\"".to_owned(),
        other => schema.bracketed(other),
    }
}
