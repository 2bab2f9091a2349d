//! Renders drills as an HTML page, with a timeline bar for each member and one for the acknowledged
//! writes.

use minijinja::Error;
use serde_json::{Value, json};

use super::DrillReport;
use super::timeline::{DrillState, StateInterval};
use crate::report::markup::{render_markup, render_page};

const TEMPLATE: &str = include_str!("../markup/drill.html");
const STYLE: &str = concat!(include_str!("../markup/page.css"), include_str!("../markup/drill.css"));

/// The width of the chart in SVG units. `LABEL_WIDTH` and `ROW_HEIGHT` use the same units.
const CHART_WIDTH: f64 = 1000.0;
const LABEL_WIDTH: f64 = 110.0;
const ROW_HEIGHT: usize = 34;
/// The number of seconds before the fault that the chart shows.
const SECONDS_BEFORE_FAULT: f64 = 3.0;

/// The mapping from timeline seconds to horizontal positions in the chart.
struct TimeScale {
    from: f64,
    to: f64,
}

impl TimeScale {
    fn position(&self, seconds: f64) -> f64 {
        let fraction = (seconds.clamp(self.from, self.to) - self.from) / (self.to - self.from);
        (LABEL_WIDTH + fraction * (CHART_WIDTH - LABEL_WIDTH)).round()
    }

    fn bar(&self, span: StateInterval, fault: f64) -> Option<Value> {
        let (left, right) = (self.position(span.from), self.position(span.to));
        let hint = format!("{}, {:.1} to {:.1} s", span.state.phrase(), span.from - fault, span.to - fault);
        (right > left)
            .then(|| json!({ "left": left, "width": right - left, "look": span.state, "hint": hint }))
    }
}

/// Renders the drills of one cluster in the given order. `created_at` is the timestamp shown on the
/// page.
pub fn render_drill_page(drills: &[DrillReport], created_at: &str) -> Result<String, Error> {
    let cluster = drills.first().map_or("", |drill| drill.cluster.as_str());
    let charts: Vec<Value> = drills.iter().map(DrillReport::chart).collect();
    let body = render_markup(TEMPLATE, &json!({ "cluster": cluster, "made": created_at, "drills": charts }))?;
    render_page(&format!("Drill results for {cluster}"), STYLE, None, &body)
}

impl DrillReport {
    fn chart(&self) -> Value {
        let members = &self.timeline.members;
        let end = members.values().flatten().map(|span| span.to).fold(self.fault_time + 1.0, f64::max);
        let scale = TimeScale { from: self.fault_time - SECONDS_BEFORE_FAULT, to: end };
        let row = |(index, (name, spans)): (usize, (&str, &[StateInterval]))| {
            let parts: Vec<Value> =
                spans.iter().filter_map(|span| scale.bar(*span, self.fault_time)).collect();
            json!({ "name": name, "top": ROW_HEIGHT * index, "parts": parts })
        };
        let written = self.timeline.write_intervals();
        let members = members.iter().map(|(name, spans)| (name.as_str(), spans.as_slice()));
        let bars: Vec<Value> =
            [("rows written", written.as_slice())].into_iter().chain(members).enumerate().map(row).collect();
        let change = |(at, host, state): (f64, &str, DrillState)| {
            json!([format!("{:.1}", at - self.fault_time), host, state.phrase()])
        };
        let tick = |seconds: u32| (scale.position(self.fault_time + f64::from(seconds)), seconds);
        json!({
            "fault": self.fault,
            "hit": self.affected_hosts.join(", "),
            "passed": self.has_passed(),
            "findings": self.findings(),
            "changes": self.timeline.changes(self.fault_time).into_iter().map(change).collect::<Value>(),
            "ticks": ticks(end - self.fault_time).map(tick).collect::<Vec<_>>(),
            "height": ROW_HEIGHT * bars.len(),
            "bars": bars,
        })
    }
}

/// Returns at most twelve evenly spaced axis ticks at round numbers of seconds.
fn ticks(seconds: f64) -> impl Iterator<Item = u32> {
    let steps = [5, 10, 30, 60, 120, 300, 600];
    let step = steps.into_iter().find(|step| seconds / f64::from(*step) < 12.0).unwrap_or(3600);
    (0..).map(move |tick| tick * step).take_while(move |tick| f64::from(*tick) < seconds)
}
