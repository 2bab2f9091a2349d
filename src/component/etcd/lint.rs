//! Linter for etcd's environment file. etcd has no validator and exits on an invalid setting.

use crate::playbook::lint::Finding;
use crate::playbook::lint::settings::{Setting, parse_environment};

/// Integer settings and their minimum values.
const INTEGERS: [(&str, u64); 7] = [
    ("ETCD_HEARTBEAT_INTERVAL", 1),
    ("ETCD_ELECTION_TIMEOUT", 5),
    ("ETCD_SNAPSHOT_COUNT", 1),
    ("ETCD_MAX_SNAPSHOTS", 0),
    ("ETCD_MAX_WALS", 0),
    ("ETCD_QUOTA_BACKEND_BYTES", 0),
    ("ETCD_MAX_REQUEST_BYTES", 1),
];
const BOOLEANS: [&str; 4] =
    ["ETCD_PRE_VOTE", "ETCD_CLIENT_CERT_AUTH", "ETCD_PEER_CLIENT_CERT_AUTH", "ETCD_STRICT_RECONFIG_CHECK"];
/// Settings that break cluster membership or durability, with the hint for each.
const FORBIDDEN: [(&str, &str); 2] = [
    ("ETCD_FORCE_NEW_CLUSTER", "remove this setting; it turns the member into a separate one-member cluster"),
    ("ETCD_UNSAFE_NO_FSYNC", "remove this setting; a power failure would lose acknowledged writes"),
];
const REQUIRED: [&str; 4] =
    ["ETCD_NAME", "ETCD_DATA_DIR", "ETCD_LISTEN_PEER_URLS", "ETCD_ADVERTISE_CLIENT_URLS"];

pub(crate) fn check(text: &str) -> Vec<Finding> {
    let (settings, mut findings) = parse_environment(text);
    findings.extend(settings.iter().filter_map(check_setting));
    let get = |key: &str| settings.iter().find(|s| s.key == key);
    for name in REQUIRED.iter().filter(|name| get(name).is_none_or(|s| s.value.is_empty())) {
        findings.push(Finding::new(
            0,
            format!("{name} is missing"),
            "set this variable; etcd's default does not work in a cluster",
        ));
    }
    let number = |key: &str| get(key).and_then(|s| Some((s.line, s.value.parse::<u64>().ok()?)));
    if let (Some((_, heartbeat)), Some((line, election))) =
        (number("ETCD_HEARTBEAT_INTERVAL"), number("ETCD_ELECTION_TIMEOUT"))
        && election < heartbeat.saturating_mul(5)
    {
        let message = format!(
            "ETCD_ELECTION_TIMEOUT is {election}, less than 5 times the heartbeat interval of {heartbeat}"
        );
        findings.push(Finding::new(
            line,
            message,
            "raise the election timeout to 10 times the heartbeat interval; etcd would not start",
        ));
    }
    findings
}

fn check_setting(setting: &Setting) -> Option<Finding> {
    let Setting { line, key, value, .. } = setting;
    if let Some((_, hint)) = FORBIDDEN.iter().find(|(name, _)| name == key).filter(|_| value != "false") {
        return Some(Finding::new(*line, format!("{key} must not be set"), *hint));
    }
    if let Some((_, min)) = INTEGERS.iter().find(|(name, _)| name == key)
        && value.parse::<u64>().ok().is_none_or(|number| number < *min)
    {
        let message = format!("{key} is {value:?}, but must be an integer of at least {min}");
        return Some(Finding::new(*line, message, "use a plain integer; etcd would fail at its next start"));
    }
    if BOOLEANS.contains(&key.as_str()) && !["true", "false"].contains(&value.as_str()) {
        return Some(Finding::new(*line, format!("{key} is {value:?}"), "use true or false"));
    }
    let is_url_list = key.ends_with("_URLS");
    let is_invalid_url = |url: &str| !url.starts_with("http://") && !url.starts_with("https://");
    if is_url_list && value.split(',').any(is_invalid_url) {
        return Some(Finding::new(
            *line,
            format!("{key} contains an invalid URL"),
            "use a comma-separated list of http:// or https:// URLs",
        ));
    }
    None
}
