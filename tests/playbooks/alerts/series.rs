//! The input series of a rule test. In `alert_cases.toml`, a series is `SELECTOR VALUES` in promtool's notation.

use std::collections::BTreeMap;
use std::ops::Range;

pub(super) const SCRAPE_SECONDS: u64 = 15;

/// The samples of each selector, one for each scrape. `None` is a scrape without the series.
pub(super) type Input = BTreeMap<String, Vec<Option<f64>>>;

fn sample_count(seconds: u64) -> usize {
    usize::try_from(seconds / SCRAPE_SECONDS).unwrap()
}

/// Expands the values of a series. The last value, or `START+STEP`, lasts until `seconds`.
fn parse(text: &str, seconds: u64) -> (String, Vec<Option<f64>>) {
    let (selector, values) =
        text.split_at(text.rfind('}').map_or_else(|| text.find(' ').unwrap(), |at| at + 1));
    let mut samples = Vec::new();
    for term in format!("{values}x{}", sample_count(seconds)).split_whitespace() {
        let (value, repeats) =
            term.split_once('x').map_or((term, 0), |(value, count)| (value, count.parse::<u32>().unwrap()));
        let (start, step) =
            value.rfind(['+', '-']).filter(|at| *at > 0).map_or((value, "0"), |at| value.split_at(at));
        let step: f64 = step.parse().unwrap();
        samples
            .extend((0..=repeats).map(|index| {
                (start != "_").then(|| start.parse::<f64>().unwrap() + step * f64::from(index))
            }));
    }
    samples.truncate(sample_count(seconds) + 1);
    (selector.to_owned(), samples)
}

pub(super) fn parse_all(series: &[String], seconds: u64) -> Input {
    series.iter().map(|text| parse(text, seconds)).collect()
}

fn label<'a>(selector: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = selector
        .split_once(&format!("{{{name}=\""))
        .or_else(|| selector.split_once(&format!(" {name}=\"")))?;
    rest.split('"').next()
}

/// Adds the labels that Prometheus would attach, and returns the selector with that of its target's `up`.
fn with_target(selector: &str) -> (String, String) {
    let (name, own) = selector.trim_end_matches('}').split_once('{').unwrap_or((selector, ""));
    let exporter = match name.split('_').next().unwrap() {
        "pg" => "postgres",
        "node" | "hacluster" | "cloudflared" => "node",
        other => other,
    };
    let job = label(selector, "job").unwrap_or(exporter);
    let place = if job.starts_with("probe_") { ("instance", "https://example.org") } else { ("node", "n1") };
    let target = [("job", job), (place.0, label(selector, place.0).unwrap_or(place.1))];
    let pair = |(name, value): &(&str, &str)| format!("{name}=\"{value}\", ");
    let missing: String =
        target.iter().filter(|(name, _)| label(selector, name).is_none()).map(pair).collect();
    (format!("{name}{{{missing}{own}}}"), format!("up{{{}}}", target.iter().map(pair).collect::<String>()))
}

/// Returns the series `before`, then none while their exporters are down during `outage`, and then `after`.
pub(super) fn with_outage(before: &[String], outage: Range<u64>, after: &[String], end: u64) -> Input {
    let (lost, back, length) =
        (sample_count(outage.start) + 1, sample_count(outage.end) + 1, sample_count(end) + 1);
    let up: Vec<_> = (0..length).map(|at| Some(f64::from(!(lost..back).contains(&at)))).collect();
    let (mut input, mut targets, mut explicit_targets) = (Input::new(), Vec::new(), Vec::new());
    for (series, is_before) in [(before, true), (after, false)] {
        for (selector, samples) in parse_all(series, end) {
            let (selector, target) = with_target(&selector);
            let is_up = selector.starts_with("up{");
            let span = if !is_before {
                back..length
            } else if is_up {
                0..back
            } else {
                0..lost
            };
            let merged = input.entry(selector).or_insert_with(|| vec![None; length]);
            span.filter(|at| *at < length).for_each(|at| merged[at] = samples[at]);
            if is_up { &mut explicit_targets } else { &mut targets }.push(target);
        }
    }
    for target in targets.into_iter().filter(|target| !explicit_targets.contains(target)) {
        if label(&target, "job") == Some("node") {
            add_collectors(&mut input, label(&target, "node").unwrap(), &up);
        }
        input.insert(target, up.clone());
    }
    input
}

/// Adds the series which show that the collectors of `node` run while its exporter is up.
fn add_collectors(input: &mut Input, node: &str, up: &[Option<f64>]) {
    let while_up = |value: f64| up.iter().map(|up| (*up == Some(1.0)).then_some(value)).collect::<Vec<_>>();
    let target = format!(r#"job="node", node="{node}""#);
    if !input.keys().any(|selector| selector.starts_with("node_time_seconds") && selector.contains(node)) {
        input.insert(format!("node_time_seconds{{{target}}}"), while_up(0.0));
    }
    for name in ["node", "consul", "nomad", "containers"] {
        input.insert(
            format!(r#"hacluster_unit_active{{{target}, unit="hacluster-collect@{name}.timer"}}"#),
            while_up(1.0),
        );
        input.insert(
            format!(r#"node_textfile_mtime_seconds{{{target}, file="/run/{name}.prom"}}"#),
            while_up(1e6),
        );
    }
}
