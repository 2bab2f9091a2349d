//! Owns the guess at what an unknown word was meant to be.
//! Must not know why it is unknown.

use super::key::Key;
use super::schema::Schema;

/// What other tools call it, and what it is called here. A dot names a table's key.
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
    ("virtual_router_id", "vip.router_id"),
    ("vrid", "vip.router_id"),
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
];

/// Keys and tables that are no more, here or anywhere, and what to do now.
const GONE: &[(&str, &str, &str)] = &[
    ("backup", "schedule", "set `full` and `differential` instead, for example full = \"Sun 02:00 UTC\""),
    ("timescaledb", "mode", "remove the line: [timescaledb] is always a separate server"),
    (
        "truenas",
        "platform",
        "remove the line if the NAS runs Debian; for TrueNAS SCALE, see `hacluster explain truenas.runs_on`",
    ),
    ("timescaledb", "readers", TIMESCALEDB),
    ("timescaledb", "databases", TIMESCALEDB),
    ("ingress", "controller", NGINX),
    ("ingress", "class", NGINX),
    ("", "nginx", NGINX),
    ("", "ingress-nginx", NGINX),
    ("", "ingress_nginx", NGINX),
];

const TIMESCALEDB: &str = "declare them as for the cluster, with one line more: [[postgres.user]] and [[postgres.database]] with of = \"timescaledb\"";

const NGINX: &str = "remove it: [ingress] brings Traefik, as ingress-nginx ended in March 2026 and gets no fixes; with nginx = true there, Traefik serves what was written for ingress-nginx";

/// The nearest word, at most a third of its length away.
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

/// The key of the same table that an unknown one stands for.
pub(super) fn meant<'k>(word: &str, keys: &'k [Key]) -> Option<&'k str> {
    let own = || keys.iter().map(|key| key.name);
    nearest(word, own()).or_else(|| {
        let (_, ours) = SYNONYMS.iter().find(|(theirs, _)| *theirs == word)?;
        own().find(|key| Some(*key) == ours.rsplit('.').next())
    })
}

/// Help for an unknown key: in its own table, then by other tools' names, then in all tables.
///
/// `fits` returns true if the line could move to a key of another table.
pub(super) fn unknown(
    schema: &Schema,
    table: &str,
    word: &str,
    keys: &[Key],
    fits: impl Fn(&str, &Key) -> bool,
) -> String {
    if let Some((_, _, now)) = GONE.iter().find(|(of, key, _)| (*of, *key) == (table, word)) {
        return (*now).to_owned();
    }
    if let Some(near) = meant(word, keys) {
        return format!("did you mean `{}`?", styled(schema, table, near));
    }
    let synonym = SYNONYMS.iter().find(|(theirs, _)| *theirs == word).map(|(_, ours)| *ours);
    if let Some((other, key)) = synonym.and_then(|ours| ours.split_once('.')) {
        return format!("did you mean `{key}` in {}?", schema.bracketed(other));
    }
    if !table.is_empty() && schema.is_table(word) {
        let header = schema.bracketed(word);
        return format!("{header} is a table of its own: write {header} on a line, and its keys below");
    }
    let homes: Vec<String> = schema
        .tables()
        .filter(|(name, keys)| {
            ![table, ""].contains(name) && keys.iter().any(|key| key.name == word && fits(name, key))
        })
        .map(|(name, _)| schema.bracketed(name))
        .collect();
    if !homes.is_empty() {
        return format!("`{word}` belongs in {}", homes.join(" or "));
    }
    let all: Vec<&str> = keys.iter().map(|key| key.name).collect();
    format!("known here: {}", all.join(", "))
}

/// Returns a key as it is written: as a header if it is a table.
pub(super) fn styled(schema: &Schema, table: &str, key: &str) -> String {
    let path = if table.is_empty() { key.to_owned() } else { format!("{table}.{key}") };
    if table.is_empty() || schema.is_table(&path) { schema.bracketed(&path) } else { key.to_owned() }
}

pub(super) fn example_table(schema: &Schema, table: &str) -> String {
    match table {
        "cluster" => "[cluster] with a line name = \"home\"".to_owned(),
        "network" => "[network] with a line subnet = \"192.168.15.0/24\"".to_owned(),
        other => schema.bracketed(other),
    }
}
