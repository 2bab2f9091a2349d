//! Linter for Patroni's configuration file. It finds mistakes that Patroni's validator accepts: values out
//! of range, inconsistent timeouts and unknown sections.

use crate::playbook::lint::Finding;
use crate::playbook::lint::yaml::{check_ambiguous_booleans, parse};
use crate::playbook::yaml::{Node, Value};

const SECTIONS: [&str; 20] = [
    "scope",
    "namespace",
    "name",
    "log",
    "bootstrap",
    "etcd",
    "etcd3",
    "consul",
    "zookeeper",
    "exhibitor",
    "kubernetes",
    "raft",
    "citus",
    "restapi",
    "ctl",
    "postgresql",
    "watchdog",
    "tags",
    "multisite",
    "thread_pool_size",
];
const REQUIRED: [&str; 6] = [
    "scope",
    "name",
    "restapi.listen",
    "restapi.connect_address",
    "postgresql.listen",
    "postgresql.data_dir",
];
/// The sections that configure a DCS, which holds the leader lock.
const DCS_SECTIONS: [&str; 7] = ["etcd", "etcd3", "consul", "zookeeper", "exhibitor", "kubernetes", "raft"];
/// Integer settings and their minimum values. Patroni silently replaces a lower value.
const INTEGERS: [(&str, i64); 8] = [
    ("bootstrap.dcs.ttl", 20),
    ("bootstrap.dcs.loop_wait", 1),
    ("bootstrap.dcs.retry_timeout", 3),
    ("bootstrap.dcs.maximum_lag_on_failover", 0),
    ("bootstrap.dcs.primary_start_timeout", 0),
    ("bootstrap.dcs.synchronous_node_count", 1),
    ("tags.failover_priority", 0),
    // A `safety_margin` of -1 is valid, and makes the watchdog expire after half of the TTL.
    ("watchdog.safety_margin", -1),
];
const CHOICES: [(&str, &[&str]); 4] = [
    ("watchdog.mode", &["off", "automatic", "required"]),
    ("restapi.verify_client", &["none", "optional", "required"]),
    ("etcd3.protocol", &["http", "https"]),
    ("bootstrap.dcs.synchronous_mode", &["true", "false", "quorum"]),
];
/// Pairs of Patroni settings in which the first setting requires the second.
const PAIRS: [(&str, &str); 4] = [
    ("restapi.certfile", "restapi.keyfile"),
    ("ctl.certfile", "ctl.keyfile"),
    ("etcd3.cert", "etcd3.key"),
    ("restapi.authentication.username", "restapi.authentication.password"),
];

pub(crate) fn check(text: &str) -> Vec<Finding> {
    let tree = match parse(text) {
        Ok(tree) => tree,
        Err(finding) => return vec![finding],
    };
    let mut findings = check_ambiguous_booleans(&tree);
    findings.extend(check_sections(&tree));
    findings.extend(check_integers(&tree));
    findings.extend(check_timeouts(&tree));
    findings.extend(check_values(&tree));
    findings
}

fn check_sections(tree: &Node) -> Vec<Finding> {
    let Value::Map(sections) = &tree.value else {
        return vec![Finding::new(
            tree.line,
            "the file is not a YAML mapping",
            "see the template patroni/config.yml.j2",
        )];
    };
    let unknown = sections.iter().filter(|(key, _)| !SECTIONS.contains(&key.as_str()));
    let mut findings: Vec<Finding> = unknown
        .map(|(key, (_, node))| {
            Finding::new(
                node.line,
                format!("unknown Patroni section {key:?}"),
                "check the section's spelling and indentation; Patroni would silently ignore it",
            )
        })
        .collect();
    let is_missing = |path: &&&str| tree.find_text(path).is_none_or(|(_, text)| text.is_empty());
    findings.extend(REQUIRED.iter().filter(is_missing).map(|path| {
        Finding::new(0, format!("{path} is missing"), "add the setting; Patroni requires it to start")
    }));
    if !DCS_SECTIONS.iter().any(|store| tree.find(store).is_some()) {
        findings.push(Finding::new(0, "no DCS is configured", "add an etcd3 section with hosts"));
    }
    findings
}

fn check_integers(tree: &Node) -> Vec<Finding> {
    let check_integer = |(path, min): &(&str, i64)| {
        let (line, text) = tree.find_text(path)?;
        let is_invalid = text.parse::<i64>().ok().is_none_or(|number| number < *min);
        is_invalid.then(|| {
            Finding::new(
                line,
                format!("{path} is {text:?}, but must be an integer of at least {min}"),
                "correct the value; Patroni would silently replace it",
            )
        })
    };
    INTEGERS.iter().filter_map(check_integer).collect()
}

/// Checks that the leader can time out twice on the DCS before its lock expires.
fn check_timeouts(tree: &Node) -> Option<Finding> {
    let number = |name: &str| {
        let (line, text) = tree.find_text(&format!("bootstrap.dcs.{name}"))?;
        Some((line, text.parse::<u64>().ok()?))
    };
    let ((line, ttl), (_, wait), (_, retry)) =
        (number("ttl")?, number("loop_wait")?, number("retry_timeout")?);
    let needed = wait.saturating_add(retry.saturating_mul(2));
    (needed > ttl).then(|| {
        let message = format!("ttl is {ttl}, less than loop_wait + 2 x retry_timeout = {needed}");
        Finding::new(
            line,
            message,
            "raise ttl or lower loop_wait and retry_timeout; the leader lock could expire during a retry",
        )
    })
}

fn check_values(tree: &Node) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, choices) in CHOICES {
        if let Some((line, text)) = tree.find_text(path).filter(|(_, text)| !choices.contains(text)) {
            findings.push(Finding::new(
                line,
                format!("{path} is {text:?}"),
                format!("use one of {}", choices.join(", ")),
            ));
        }
    }
    for (one, other) in PAIRS {
        if let (Some(node), None) = (tree.find(one), tree.find(other)) {
            findings.push(Finding::new(
                node.line,
                format!("{one} is set but {other} is not"),
                "set both keys or neither",
            ));
        }
    }
    for (path, line, text, _) in tree.scalars() {
        if path.ends_with(".password") && text.is_empty() {
            findings.push(Finding::new(
                line,
                format!("{path} is empty"),
                "set the value with the secret() function",
            ));
        }
    }
    let priority = tree.find_text("tags.failover_priority").filter(|(_, text)| *text != "0");
    if let (Some((line, _)), Some((_, "true"))) = (priority, tree.find_text("tags.nofailover")) {
        findings.push(Finding::new(
            line,
            "tags.failover_priority contradicts tags.nofailover",
            "keep failover_priority; a priority of 0 prevents promotion",
        ));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_safety_margin_may_be_minus_one() {
        let findings = |margin: i32| {
            let Ok(tree) = parse(&format!("watchdog:\n  safety_margin: {margin}\n")) else {
                panic!("{margin}")
            };
            check_integers(&tree).len()
        };
        assert_eq!([-2, -1, 0, 5].map(findings), [1, 0, 0, 0]);
    }
}
