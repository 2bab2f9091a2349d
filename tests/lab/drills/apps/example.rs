//! Reduces an example inventory to the parts that the application drills install and measure.

/// A line of each table that has a drill of its own, or needs a service or a device that these drills lack.
const OMITTED_TABLES: [&str; 7] = [
    "[[backup_copy]]",
    "[encryption]",
    "[grafana]",
    "[logs]",
    "[tailscale]",
    "[traces]",
    "type         = \"pagerduty\"",
];

/// By table, the keys that would change what the drills check, or that `REPLACEMENTS` sets again.
const OMITTED_KEYS: [(&str, &str); 10] = [
    ("[cluster]", "acknowledged_warnings"),
    ("[[node]]", "site"),
    ("[postgres]", "tuning"),
    ("[pgbouncer]", "read_pools"),
    ("[sentinel]", "hosts"),
    ("[edge]", "trusted_proxies trusted_proxies_only"),
    ("[app]", "liveness"),
    ("[[app]]", "metrics"),
    ("[backup]", "repository host full differential offsite retention_days offsite_retention_days"),
    ("[s3]", "endpoint object_lock_days"),
];

/// The drills back up directly to the bucket, and run Sentinel with three Redis nodes.
const REPLACEMENTS: [(&str, &str); 3] = [
    ("[backup]\n", "[backup]\nrepository = \"s3\"\n"),
    ("[s3]\n", "[s3]\nendpoint = \"s3.example.org\"\n"),
    ("[\"@cache\"]", "[\"@patroni\"]"),
];

fn has_line(table: &str, line: &str) -> bool {
    table.lines().any(|own| own == line)
}

fn without_omitted_keys(table: &str) -> String {
    let omitted = OMITTED_KEYS.iter().find(|(header, _)| has_line(table, header));
    let keys: Vec<&str> = omitted.iter().flat_map(|(_, keys)| keys.split(' ')).collect();
    let is_kept = |line: &&str| line.split_once(' ').is_none_or(|(key, _)| !keys.contains(&key));
    table.lines().filter(is_kept).collect::<Vec<_>>().join("\n")
}

/// Returns the example without the omitted tables and keys. Its tables must be separated by blank lines.
pub(super) fn reduce(example: &str) -> String {
    let is_kept = |table: &&str| !OMITTED_TABLES.iter().any(|line| has_line(table, line));
    let tables: Vec<String> = example.split("\n\n").filter(is_kept).map(without_omitted_keys).collect();
    REPLACEMENTS.iter().fold(tables.join("\n\n") + "\n", |text, (from, to)| text.replace(from, to))
}
