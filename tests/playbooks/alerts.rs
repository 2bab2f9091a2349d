//! Tests of the alert rules with `promtool`, which `tests/all` installs. The cases are in `alert_cases.toml`.
//! Also generates `docs/reference/alerts.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;

use hacluster::inventory;
use hacluster::playbook::{self, Alert};
use serde::Deserialize;

use super::Cluster;
use super::key_effects::{base_inventory, set_value};

mod promtool;
mod sampling;
mod series;

use promtool::{fires_exactly, is_one, messages, mismatch, only, report_unless};
use sampling::Sampling;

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
    /// The series with which a firing alert ends, if those of `silent` are not a recovery.
    ends: Option<Vec<String>>,
}

/// Series that all rules are evaluated on, and the alerts that must fire within 12 minutes.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Scenario {
    name: String,
    series: Vec<String>,
    fires: Vec<String>,
    /// The alerts that fire without interruption from their start until the end.
    #[serde(default)]
    lasts: Vec<String>,
    /// The summaries of the alerts that are firing after five minutes.
    reports: Option<Vec<String>>,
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

fn seconds_of(duration: &str) -> u64 {
    let (number, unit) = duration.split_at(duration.len() - 1);
    let units = BTreeMap::from([("s", 1), ("m", 60), ("h", 3600), ("d", 86400)]);
    number.parse::<u64>().unwrap() * units[unit]
}

/// Returns rules files that together contain every built-in alert.
fn rule_variants() -> [String; 5] {
    [
        rules_with(
            "'monitoring.probes' = ['https://example.org']\n'node.power_feed' = 'a'\n'truenas.power_feed' = 'a'",
        ),
        rules_with("'redis.persistence' = 'cache'\n'sentinel.enabled' = false"),
        rules_with("'postgres.synchronous' = true\n'truenas.failover_priority' = 0"),
        super::sites::cluster_with("[tailscale]\n[monitoring]")
            .file_text("node1/file:/etc/hacluster-monitoring/rules.yml"),
        region_rules(),
    ]
}

/// Runs `test` for each built-in alert with its rules and cases, and fails with all reports that it returns. A test that
/// gives its name as `sampled_as` may get only a sample of the alerts.
fn check_every_alert(
    sampled_as: Option<&str>,
    mut test: impl FnMut(&Alert, &str, &AlertCase) -> Option<String>,
) {
    let variants = rule_variants();
    let sampling = sampled_as.map(|name| Sampling::new(name, &variants.concat()));
    let (cases, alerts) = (cases().alert, built_in_alerts());
    let names: BTreeSet<&String> = alerts.iter().map(|(_, alert)| alert.name.get_ref()).collect();
    assert_eq!(names, cases.keys().collect(), "every alert needs cases in alert_cases.toml");
    let mut failures = String::new();
    for (_, alert) in sampling.as_ref().map_or_else(|| alerts.clone(), |one| one.select(alerts.clone())) {
        let name = alert.name.get_ref();
        let rules = variants.iter().find(|rules| rules.contains(&format!("alert: {name}\n")));
        let rules = rules.unwrap_or_else(|| panic!("no variant enables {name}"));
        if let Some(report) = test(&alert, &only(rules, &[name]), &cases[name]) {
            writeln!(failures, "{name}: {report}").unwrap();
        }
    }
    assert!(failures.is_empty(), "{failures}");
    sampling.iter().for_each(Sampling::record_pass);
}

#[test]
fn every_alert_fires_and_stays_silent() {
    check_every_alert(Some("firing"), |alert, rules, AlertCase { fires, silent, .. }| {
        let seconds = seconds_of(alert.duration.get_ref()) + 600;
        mismatch(rules, fires, seconds, &[alert.name.to_string()])
            .or_else(|| mismatch(rules, silent, seconds, &[]))
    });
}

fn is_notice(alert: &Alert) -> bool {
    serde_json::json!(alert.severity) == "notice"
}

/// Returns a query that is 1 if one series of the alert has fired for all of the last `seconds`.
fn fired_throughout(name: &str, seconds: u64) -> String {
    let firing = format!(r#"ALERTS{{alertname="{name}", alertstate="firing"}}"#);
    format!(
        "min_over_time((count({firing}) or vector(0))[{seconds}s:10s]) * count(count_over_time({firing}[{seconds}s]))"
    )
}

/// The exporters of a firing alert stop for 20 minutes, and then return with healthy values. If this test fails for
/// a new alert, add `keep_firing` to it.
#[test]
fn an_alert_ends_only_when_its_recovery_is_measured() {
    check_every_alert(Some("recovery"), |alert, rules, case| {
        if is_notice(alert) {
            return None;
        }
        let (name, lost_at) = (alert.name.get_ref(), seconds_of(alert.duration.get_ref()) + 600);
        let (back_at, end) =
            (lost_at + 1200, lost_at + if name == "PostgresFailoverLoop" { 3600 } else { 2220 });
        let input = series::with_outage(
            &case.fires,
            lost_at..back_at,
            case.ends.as_ref().unwrap_or(&case.silent),
            end,
        );
        let has_ended = format!(r#"absent(sum(ALERTS{{alertname="{name}"}}))"#);
        report_unless(
            rules,
            &input,
            &[is_one(&fired_throughout(name, 1200), back_at), is_one(&has_ended, end)],
        )
    });
}

/// A condition that names another fault ends when that fault starts.
#[test]
fn no_condition_suppresses_itself() {
    for (_, alert) in built_in_alerts().iter().filter(|(_, alert)| !is_notice(alert)) {
        let (name, expr) = (&alert.name, alert.expr.get_ref());
        let reads_alerts =
            ["ALERTS", "hacluster:fault", "hacluster:active_alert"].iter().any(|word| expr.contains(word));
        assert!(!reads_alerts, "{name} reads other alerts; list it in `suppresses` of its cause");
        let has_guard = expr.contains("unless") || expr.contains("and on");
        assert!(
            !has_guard || alert.keep_firing.is_some(),
            "{name} ends if its guard changes; set `keep_firing`"
        );
    }
}

#[test]
fn every_message_has_its_node_and_its_value() {
    let mut all = String::new();
    check_every_alert(None, |alert, rules, case| {
        let at = seconds_of(alert.duration.get_ref()) + if is_notice(alert) { 240 } else { 600 };
        let input = series::with_outage(&case.fires, at + 60..at + 60, &[], at);
        let Some([summary, command]) = messages(rules, &input, alert.name.get_ref(), at).pop() else {
            return Some("does not fire".to_owned());
        };
        writeln!(all, "{}: {summary}\n  {command}", alert.name).unwrap();
        let has_node = ["n1", "n2", "node1", "monitor1"].iter().any(|node| summary.contains(node));
        let has_value = alert.threshold.is_none() || alert.summary.contains("$value");
        let is_complete = !["<error", "<no value>", "unknown node"]
            .iter()
            .any(|gap| format!("{summary}{command}").contains(gap));
        // IngressVipDown reports that no node has the VIP.
        (!((has_node || summary.starts_with("No node")) && has_value && is_complete)).then_some(summary)
    });
    insta::assert_snapshot!(all);
}

#[test]
fn a_healthy_standby_region_fires_no_alert_about_its_primary() {
    let rules = only(&region_rules(), &["PostgresNoPrimary", "PostgresNoSynchronousStandby"]);
    let series =
        ["patroni_standby_leader 1", "patroni_primary 0", "patroni_sync_standby 0"].map(String::from);
    assert_eq!(mismatch(&rules, &series, 600, &[]), None);
}

#[test]
fn the_exporter_reports_the_stream_of_a_region_on_debian_12() {
    let rules = only(&region_rules(), &["RegionNotStreaming"]);
    for (value, fires) in [(0, vec!["RegionNotStreaming".to_owned()]), (1, Vec::new())] {
        let leader = r#"patroni_standby_leader{node="n1"} 1"#.to_owned();
        let series = [leader, format!(r#"pg_wal_receiver_streaming{{job="postgres", node="n1"}} {value}"#)];
        assert_eq!(mismatch(&rules, &series, 300, &fires), None);
    }
}

#[test]
fn a_fault_fires_only_the_alert_for_its_cause() {
    let rules = rules_with("'monitoring.disable' = ['TunnelDown', 'RedisNoPrimary']");
    let (mut failures, sampling) = (String::new(), Sampling::new("scenarios", &rules));
    for Scenario { name, series, mut fires, lasts, reports } in sampling.select(cases().scenario) {
        let input = series::parse_all(&series, 720);
        let summaries = || {
            fires.iter().flat_map(|alert| messages(&rules, &input, alert, 300)).map(|[summary, _]| summary)
        };
        if let Some(expected) = reports
            && let found = summaries().collect::<Vec<_>>()
            && found != expected
        {
            writeln!(failures, "{name}: reports {found:?}").unwrap();
        }
        fires.push("Heartbeat".to_owned());
        let is_lasting = |alert: &String| {
            let firing = format!(r#"ALERTS{{alertname="{alert}", alertstate="firing"}}"#);
            let changes = format!("changes((count({firing}) or vector(0))[720s:10s])");
            is_one(&format!("{changes} * count(count_over_time({firing}[720s]))"), 720)
        };
        let checks: Vec<_> = lasts.iter().map(is_lasting).chain([fires_exactly(&fires, 720)]).collect();
        if let Some(report) = report_unless(&rules, &input, &checks) {
            writeln!(failures, "{name}: {report}").unwrap();
        }
    }
    assert!(failures.is_empty(), "{failures}");
    sampling.record_pass();
}

#[test]
fn a_threshold_from_the_inventory_replaces_the_default() {
    let rules = only(&rules_with("'monitoring.thresholds' = { DiskAlmostFull = 90 }"), &["DiskAlmostFull"]);
    let full = cases().alert["DiskAlmostFull"]
        .fires
        .iter()
        .map(|series| series.replace("} 14", "} 8"))
        .collect::<Vec<_>>();
    assert_eq!(mismatch(&rules, &full, 600, &["DiskAlmostFull".to_owned()]), None);
    assert_eq!(mismatch(&rules, &cases().alert["DiskAlmostFull"].fires, 600, &[]), None);
}

#[test]
fn only_its_own_prometheus_tells_an_alertmanager_that_its_node_is_down() {
    let mut document = base_inventory();
    set_value(&mut document, "monitoring.hosts", &vec!["node1", "node2"].into());
    let cluster =
        Cluster::from_inventory(inventory::parse("cluster.toml", document.to_string().as_bytes()).unwrap());
    for (node, expected) in
        [("node1", [None, Some("NodeDown;node2")]), ("node2", [Some("NodeDown;node1"), None])]
    {
        let text = cluster.file_text(&format!("{node}/file:/etc/hacluster-monitoring/prometheus.yml"));
        let (alerting, _) = text.split_once("scrape_configs:").unwrap();
        let dropped: Vec<Option<&str>> = alerting
            .split("- scheme:")
            .skip(1)
            .map(|alertmanager| alertmanager.split_once("action: drop")?.1.split('"').nth(1))
            .collect();
        assert_eq!(dropped, expected, "{alerting}");
    }
}

const PAGE_HEADER: &str = "# Alert reference

This page is generated from the playbooks. It lists the built-in alerts of [`[monitoring]`](../guides/monitoring.md).
A cluster has only the alerts of its components, and each Prometheus serves them as `/user/runbook.html`.
";

/// Replaces the placeholders of a notification, such as `{{ $labels.node }}`, with words in capitals. Of an `if`,
/// only the `else` branch remains.
fn without_placeholders(text: &str, alert: &Alert) -> String {
    let text = text.replace("$threshold", &alert.threshold.unwrap_or_default().to_string());
    let mut parts = text.split("{{ ");
    let (mut done, mut is_skipped) = (parts.next().unwrap().to_owned(), false);
    for (action, rest) in parts.map(|part| part.split_once(" }}").unwrap()) {
        let word = match action.split(' ').collect::<Vec<_>>()[..] {
            [keyword @ ("if" | "with" | "else" | "end"), ..] => {
                is_skipped = matches!(keyword, "if" | "with");
                ""
            }
            ["template", "\"nodes\"", ..] | ["$externalLabels.replica"] | ["or", "$labels.node", _] => "NODE",
            ["template", "\"failover\"", ..] => {
                "PostgreSQL has failed over. The message names both primaries, and whether commits may be lost."
            }
            ["template", ..] => "",
            [.., "$value"] => "N",
            ["$labels.vip"] => "NAME",
            _ => &action.rsplit('.').next().unwrap().to_uppercase(),
        };
        if !is_skipped {
            done.extend([word, rest]);
        }
    }
    done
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
