//! Runs `promtool test rules`.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use super::series::{self, Input, SCRAPE_SECONDS};

/// What precedes each rule in the rendered file.
const RULE: &str = "\n      - ";
const FAILOVER_RECORDS: [&str; 5] = ["primary", "promotion", "synchronous_standby", "switchover", "failover"];

/// Returns a rules file with the shared recording rules and the alerts in `names`.
pub(super) fn only(rules: &str, names: &[&str]) -> String {
    let is_kept = |rule: &&str| {
        let fault = || rule.split_once("labels: {alertname: \"")?.1.split('"').next();
        let name = rule.strip_prefix("alert: ").and_then(|rule| rule.lines().next()).or_else(fault);
        name.is_none_or(|name| names.contains(&name))
    };
    let mut kept: Vec<&str> = rules.split(RULE).filter(is_kept).collect();
    // The rules that detect a failover take half of the time.
    let is_for_failover = |rule: &&str| {
        FAILOVER_RECORDS
            .iter()
            .any(|name| rule.starts_with("record: ") && rule.lines().next().unwrap().ends_with(name))
    };
    let needs_them =
        |rule: &&str| FAILOVER_RECORDS.iter().any(|name| rule.contains(&format!("hacluster:{name}")));
    if !kept.iter().filter(|rule| !is_for_failover(rule)).any(needs_them) {
        kept.retain(|rule| !is_for_failover(rule));
    }
    kept.join(RULE)
}

/// Returns the samples in promtool's notation. Prometheus marks the end of a series as stale.
fn notation(samples: &[Option<f64>]) -> String {
    let previous = std::iter::once(&None).chain(samples);
    let word = |(sample, previous): (&Option<f64>, &Option<f64>)| match (sample, previous) {
        (Some(value), _) => value.to_string(),
        (None, Some(_)) => "stale".to_owned(),
        (None, None) => "_".to_owned(),
    };
    samples.iter().zip(previous).map(word).collect::<Vec<_>>().join(" ")
}

/// Runs the checks in `test` on `input`, and returns promtool's report if one fails.
fn run(rules: &str, input: &Input, mut test: Value) -> Option<String> {
    test["interval"] = json!(format!("{SCRAPE_SECONDS}s"));
    test["external_labels"] = json!({ "replica": "monitor1" });
    test["input_series"] = input
        .iter()
        .map(|(series, samples)| json!({ "series": series, "values": notation(samples) }))
        .collect();
    let interval = match input.values().map(Vec::len).max() {
        Some(400..) => "1m",
        Some(150..) => "30s",
        _ => "10s",
    };
    let file = json!({ "rule_files": ["rules.yml"], "evaluation_interval": interval, "tests": [test] });
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("rules.yml"), rules).unwrap();
    fs::write(dir.path().join("test.yml"), file.to_string()).unwrap();
    // Garbage collection would take a quarter of the CPU time, and idle threads a tenth.
    let output = Command::new("promtool")
        .envs([("GOGC", "400"), ("GOMAXPROCS", "1")])
        .args(["test", "rules", "test.yml"])
        .current_dir(&dir)
        .output();
    let output =
        output.unwrap_or_else(|error| panic!("cannot run promtool, which tests/all installs: {error}"));
    (!output.status.success())
        .then(|| String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into())
}

/// Returns a check that the alerts that fire in the first `seconds` are exactly `expected`.
pub(super) fn fires_exactly(expected: &[String], seconds: u64) -> Value {
    let fired =
        format!(r#"group by (alertname) (count_over_time(ALERTS{{alertstate="firing"}}[{seconds}s]))"#);
    let sample = |name: &String| json!({ "labels": format!(r#"{{alertname="{name}"}}"#), "value": 1 });
    let samples: Vec<_> = expected.iter().map(sample).collect();
    json!({ "expr": fired, "eval_time": format!("{seconds}s"), "exp_samples": samples })
}

/// Returns a check that `query` is 1 after `seconds`.
pub(super) fn is_one(query: &str, seconds: u64) -> Value {
    json!({ "expr": query, "eval_time": format!("{seconds}s"), "exp_samples": [{ "labels": "{}", "value": 1 }] })
}

/// Returns promtool's report unless all `checks` pass. One evaluation of the rules serves all of them.
pub(super) fn report_unless(rules: &str, input: &Input, checks: &[Value]) -> Option<String> {
    run(rules, input, json!({ "promql_expr_test": checks }))
}

/// Returns promtool's report if the alerts that fire on `series` are not exactly `expected`.
pub(super) fn mismatch(rules: &str, series: &[String], seconds: u64, expected: &[String]) -> Option<String> {
    report_unless(rules, &series::parse_all(series, seconds), &[fires_exactly(expected, seconds)])
}

/// Returns the summary and the command of each firing series of an alert. promtool prints them only in the report
/// of a failed test, so this test expects no alert.
pub(super) fn messages(rules: &str, input: &Input, name: &str, seconds: u64) -> Vec<[String; 2]> {
    let check = json!({ "alertname": name, "eval_time": format!("{seconds}s") });
    let report = run(rules, input, json!({ "alert_rule_test": [check] })).unwrap_or_default();
    let annotation = |line: &str, key: &str| {
        let (_, rest) = line.split_once(key).unwrap();
        serde_json::Deserializer::from_str(rest).into_iter::<String>().next().unwrap().unwrap()
    };
    let lines = report.lines().filter(|line| line.contains("Annotations:"));
    lines.map(|line| ["summary=", "command="].map(|key| annotation(line, key))).collect()
}
