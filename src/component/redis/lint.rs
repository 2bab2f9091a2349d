//! Linter for `redis.conf`. Redis has no validator, so a mistake would stop it from starting or leave it
//! unprotected.

use crate::playbook::lint::Finding;
use crate::playbook::lint::settings::{Setting, parse_directives};

const BOOLEANS: [&str; 14] = [
    "activerehashing",
    "aof-use-rdb-preamble",
    "appendonly",
    "cluster-enabled",
    "daemonize",
    "lazyfree-lazy-eviction",
    "no-appendfsync-on-rewrite",
    "protected-mode",
    "rdbchecksum",
    "rdbcompression",
    "repl-diskless-sync",
    "replica-read-only",
    "replica-serve-stale-data",
    "stop-writes-on-bgsave-error",
];
const INTEGERS: [(&str, u64, u64); 10] = [
    ("port", 0, 65535),
    ("tls-port", 0, 65535),
    ("timeout", 0, u64::MAX),
    ("tcp-backlog", 0, u64::MAX),
    ("tcp-keepalive", 0, u64::MAX),
    ("databases", 1, u64::MAX),
    ("maxclients", 1, u64::MAX),
    ("replica-priority", 0, u64::MAX),
    ("min-replicas-to-write", 0, u64::MAX),
    ("min-replicas-max-lag", 0, u64::MAX),
];
const CHOICES: [(&str, &[&str]); 3] = [
    ("appendfsync", &["always", "everysec", "no"]),
    ("loglevel", &["debug", "verbose", "notice", "warning", "nothing"]),
    (
        "maxmemory-policy",
        &[
            "volatile-lru",
            "allkeys-lru",
            "volatile-lfu",
            "allkeys-lfu",
            "volatile-random",
            "allkeys-random",
            "volatile-ttl",
            "noeviction",
        ],
    ),
];
const SIZES: [&str; 3] = ["maxmemory", "repl-backlog-size", "auto-aof-rewrite-min-size"];

pub(crate) fn check(text: &str) -> Vec<Finding> {
    let settings = parse_directives(text);
    let mut findings: Vec<Finding> = settings.iter().filter_map(check_setting).collect();
    let get = |key: &str| settings.iter().rev().find(|s| s.key == key);
    let requires_password = ["requirepass", "aclfile", "user"].iter().any(|key| get(key).is_some());
    if let Some(open) = get("protected-mode").filter(|s| s.value == "no" && !requires_password) {
        findings.push(Finding::new(
            open.line,
            "protected-mode is disabled and no password is required",
            "set requirepass or an ACL; otherwise any client that reaches the port has full access",
        ));
    }
    findings
}

fn is_size(value: &str) -> bool {
    let digits = value.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = value[digits.len()..].to_lowercase();
    digits.parse::<u64>().is_ok() && ["", "b", "k", "kb", "m", "mb", "g", "gb"].contains(&unit.as_str())
}

/// Counts the arguments as Redis splits them. Returns `None` if a quote is not closed.
fn count_arguments(value: &str) -> Option<usize> {
    let (mut count, mut quote, mut is_in_word) = (0, None, false);
    let mut characters = value.chars().peekable();
    while let Some(c) = characters.next() {
        match (quote, c) {
            (Some('"'), '\\') => drop(characters.next()),
            (Some('\''), '\\') => drop(characters.next_if_eq(&'\'')),
            (Some(open), _) => quote = (open != c).then_some(open),
            (None, ' ' | '\t') => is_in_word = false,
            (None, _) => {
                count += usize::from(!is_in_word);
                is_in_word = true;
                quote = ['"', '\''].contains(&c).then_some(c);
            }
        }
    }
    quote.is_none().then_some(count)
}

fn check_quoting(Setting { line, key, value, .. }: &Setting) -> Option<Finding> {
    match count_arguments(value) {
        None => Some(Finding::new(*line, format!("{key} has an unclosed quote"), "add the closing quote")),
        Some(2..) if ["requirepass", "masterauth"].contains(&key.as_str()) => Some(Finding::new(
            *line,
            format!("{key} has more than one argument"),
            "write the password with the `redis` filter, which adds quotes",
        )),
        Some(_) => None,
    }
}

fn check_setting(setting: &Setting) -> Option<Finding> {
    let Setting { line, key, value, .. } = setting;
    let invalid = |hint: String| Some(Finding::new(*line, format!("{key} is {value:?}"), hint));
    if value.is_empty() {
        return Some(Finding::new(
            *line,
            format!("{key} has no value"),
            "add a value or remove the line; Redis would fail at its next start",
        ));
    }
    if let Some(finding) = check_quoting(setting) {
        return Some(finding);
    }
    if BOOLEANS.contains(&key.as_str()) && !["yes", "no"].contains(&value.as_str()) {
        return invalid("use yes or no".to_owned());
    }
    if let Some((_, min, max)) = INTEGERS.iter().find(|(name, ..)| name == key)
        && !value.parse::<u64>().is_ok_and(|number| (*min..=*max).contains(&number))
    {
        return invalid(format!("use an integer of at least {min}"));
    }
    if let Some((_, choices)) =
        CHOICES.iter().find(|(name, _)| name == key).filter(|(_, all)| !all.contains(&value.as_str()))
    {
        return invalid(format!("use one of {}", choices.join(", ")));
    }
    if SIZES.contains(&key.as_str()) && !is_size(value) {
        return invalid("use a number with the unit kb, mb or gb".to_owned());
    }
    if key == "sentinel" && value.starts_with("monitor ") && value.split_whitespace().count() != 5 {
        return Some(Finding::new(
            *line,
            "sentinel monitor requires a name, an address, a port and a quorum",
            "specify exactly these four arguments",
        ));
    }
    None
}
