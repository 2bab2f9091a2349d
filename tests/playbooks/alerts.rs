//! Tests of the alert rules with `promtool`, which `tests/all` installs. The cases are in `alert_cases.toml`.
//! Also generates `docs/reference/alerts.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::process::Command;

use hacluster::inventory;
use hacluster::playbook::{self, Alert};
use serde::Deserialize;
use serde_json::json;

use super::Cluster;
use super::key_effects::{base_inventory, set_value};

/// What precedes each rule in the rendered file.
const RULE: &str = "\n      - ";
const SCRAPE_SECONDS: u64 = 15;

#[derive(Deserialize)]
struct Cases {
    alert: BTreeMap<String, AlertCase>,
    scenario: Vec<Scenario>,
}

/// The series with which one alert fires, and those with which it stays silent.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AlertCase {
    fires: Vec<String>,
    silent: Vec<String>,
    /// Another alert that this one counts, and that fires in both cases.
    counts: Option<String>,
}

/// Series that all rules are evaluated on, and the alerts that must fire within 12 minutes.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Scenario {
    name: String,
    series: Vec<String>,
    fires: Vec<String>,
}

fn cases() -> Cases {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/playbooks/alert_cases.toml");
    toml::from_str(&fs::read_to_string(path).unwrap()).unwrap()
}

fn built_in_alerts() -> Vec<(String, Alert)> {
    let playbooks = playbook::built_in().unwrap();
    let alerts = playbooks.iter().flat_map(|playbook| {
        playbook.monitoring().alerts.iter().map(|alert| (playbook.name.to_string(), alert.clone()))
    });
    alerts.collect()
}

/// Returns the rules file of a cluster with every component, after `settings` have been changed.
fn rules_with(settings: &str) -> String {
    let mut document = base_inventory();
    for (path, value) in settings.parse::<toml::Table>().unwrap() {
        set_value(&mut document, &path, &value);
    }
    let parsed = inventory::parse("cluster.toml", document.to_string().as_bytes());
    let cluster = Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")));
    cluster.file_text("node1/file:/etc/hacluster-monitoring/rules.yml")
}

fn region_rules() -> String {
    let inventory = super::regions::standby_with("[firewall]", "[monitoring]\nhosts = [\"us1\"]").unwrap();
    Cluster::from_inventory(inventory).file_text("us1/file:/etc/hacluster-monitoring/rules.yml")
}

/// Returns a rules file with the recording rules and the alerts in `names`.
fn only(rules: &str, names: &[&str]) -> String {
    let is_kept = |rule: &&str| {
        let name = rule.strip_prefix("alert: ").and_then(|rule| rule.lines().next());
        name.is_none_or(|name| names.contains(&name))
    };
    rules.split(RULE).filter(is_kept).collect::<Vec<_>>().join(RULE)
}

/// Converts `SELECTOR VALUES` to promtool's notation. The last value, or `START+STEP`, lasts until the end.
fn input_series(text: &str, seconds: u64) -> serde_json::Value {
    let (selector, values) =
        text.split_at(text.rfind('}').map_or_else(|| text.find(' ').unwrap(), |at| at + 1));
    json!({ "series": selector, "values": format!("{}x{}", values.trim(), seconds / SCRAPE_SECONDS) })
}

/// Returns promtool's report if the alerts that fire on `series` are not exactly `expected`.
fn mismatch(rules: &str, series: &[String], seconds: u64, expected: &[String]) -> Option<String> {
    let fired =
        format!(r#"group by (alertname) (count_over_time(ALERTS{{alertstate="firing"}}[{seconds}s]))"#);
    let sample = |name: &String| json!({ "labels": format!(r#"{{alertname="{name}"}}"#), "value": 1 });
    let test = json!({
        "rule_files": ["rules.yml"],
        "evaluation_interval": if seconds > 3600 { "1m" } else { "10s" },
        "tests": [{
            "interval": format!("{SCRAPE_SECONDS}s"),
            "input_series": series.iter().map(|text| input_series(text, seconds)).collect::<Vec<_>>(),
            "promql_expr_test": [{
                "expr": fired,
                "eval_time": format!("{seconds}s"),
                "exp_samples": expected.iter().map(sample).collect::<Vec<_>>(),
            }],
        }],
    });
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("rules.yml"), rules).unwrap();
    fs::write(dir.path().join("test.yml"), test.to_string()).unwrap();
    let output = Command::new("promtool").args(["test", "rules", "test.yml"]).current_dir(&dir).output();
    let output =
        output.unwrap_or_else(|error| panic!("cannot run promtool, which tests/all installs: {error}"));
    (!output.status.success())
        .then(|| String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into())
}

fn seconds_of(duration: &str) -> u64 {
    let (number, unit) = duration.split_at(duration.len() - 1);
    let units = BTreeMap::from([("s", 1), ("m", 60), ("h", 3600), ("d", 86400)]);
    number.parse::<u64>().unwrap() * units[unit]
}

#[test]
fn every_alert_fires_and_stays_silent() {
    let variants = [
        rules_with(
            "'monitoring.probes' = ['https://example.org']\n'node.power_feed' = 'a'\n'truenas.power_feed' = 'a'",
        ),
        rules_with("'redis.persistence' = 'cache'\n'sentinel.enabled' = false"),
        rules_with("'postgres.synchronous' = true\n'truenas.failover_priority' = 0"),
        super::sites::cluster_with("[tailscale]\n[monitoring]")
            .file_text("node1/file:/etc/hacluster-monitoring/rules.yml"),
        region_rules(),
    ];
    let (cases, alerts) = (cases().alert, built_in_alerts());
    let names: BTreeSet<&String> = alerts.iter().map(|(_, alert)| alert.name.get_ref()).collect();
    assert_eq!(names, cases.keys().collect(), "every alert needs cases in alert_cases.toml");
    let mut failures = String::new();
    for (_, alert) in &alerts {
        let name = alert.name.get_ref();
        let rules = variants.iter().find(|rules| rules.contains(&format!("alert: {name}\n")));
        let rules = rules.unwrap_or_else(|| panic!("no variant enables {name}"));
        let rules = only(rules, &[name, cases[name].counts.as_ref().unwrap_or(name)]);
        let seconds = seconds_of(alert.duration.get_ref()) + 600;
        let AlertCase { fires, silent, counts } = &cases[name];
        let others = Vec::from_iter(counts.clone());
        for (series, expected) in [(fires, [others.clone(), vec![name.clone()]].concat()), (silent, others)] {
            if let Some(report) = mismatch(&rules, series, seconds, &expected) {
                writeln!(failures, "{name}: {report}").unwrap();
            }
        }
    }
    assert!(failures.is_empty(), "{failures}");
}

#[test]
fn a_healthy_standby_region_fires_no_alert_about_its_primary() {
    let rules = only(&region_rules(), &["PostgresNoPrimary", "PostgresNoSynchronousStandby"]);
    let series =
        ["patroni_standby_leader 1", "patroni_primary 0", "patroni_sync_standby 0"].map(String::from);
    assert_eq!(mismatch(&rules, &series, 600, &[]), None);
}

#[test]
fn a_fault_fires_only_the_alert_for_its_cause() {
    let rules = rules_with("'monitoring.disable' = ['TunnelDown', 'RedisNoPrimary']");
    for Scenario { name, series, mut fires } in cases().scenario {
        fires.push("Heartbeat".to_owned());
        assert_eq!(mismatch(&rules, &series, 720, &fires), None, "{name}");
    }
}

#[test]
fn a_threshold_from_the_inventory_replaces_the_default() {
    let rules = only(&rules_with("'monitoring.thresholds' = { DiskAlmostFull = 90 }"), &["DiskAlmostFull"]);
    assert!(rules.contains("is more than 90 % full"), "{rules}");
    assert_eq!(mismatch(&rules, &cases().alert["DiskAlmostFull"].fires, 600, &[]), None);
}

const PAGE_HEADER: &str = "# Alert reference

This page is generated from the playbooks. It lists the built-in alerts of [`[monitoring]`](../guides/monitoring.md).
A cluster has only the alerts of its components, and each Prometheus serves them as `/user/runbook.html`.
";

/// Replaces the placeholders of a notification, such as `{{ $labels.node }}`, with words in capitals.
fn without_placeholders(text: &str, alert: &Alert) -> String {
    let text = text.replace("$threshold", &alert.threshold.unwrap_or_default().to_string());
    let text = text.split(" {{ with ").next().unwrap();
    let mut parts = text.split("{{");
    let start = parts.next().unwrap().to_owned();
    parts.fold(start, |done, part| {
        let (placeholder, rest) = part.split_once("}}").unwrap();
        format!("{done}{}{rest}", placeholder.trim().rsplit('.').next().unwrap().to_uppercase())
    })
}

#[test]
fn the_alert_reference_is_up_to_date() {
    let (mut page, mut section) = (PAGE_HEADER.to_owned(), String::new());
    for (playbook, alert) in built_in_alerts() {
        if playbook != section {
            write!(page, "\n## {playbook}\n").unwrap();
            section = playbook;
        }
        let [summary, command] =
            [&alert.summary, &alert.command].map(|text| without_placeholders(text, &alert));
        write!(page, "\n### {}\n\n{:?}, after {}. {summary}", alert.name, alert.severity, alert.duration)
            .unwrap();
        if let (Some(threshold), Some(unit)) = (alert.threshold, &alert.unit) {
            write!(page, " The default threshold is {threshold} {unit}.").unwrap();
        }
        write!(page, "\n\nRun `{command}`. {}\n", alert.runbook).unwrap();
    }
    crate::reference::assert_page_is_current("reference/alerts.md", &page);
}
