//! Renders drills as an HTML page, with a timeline bar for each member and one for the acknowledged
//! writes.

use minijinja::Error;
use serde::Serialize;

use super::Drill;
use super::course::{Span, State};
use crate::report::markup::{filled, hash};

const TEMPLATE: &str = include_str!("../markup/drill.html");
const STYLE: &str = concat!(include_str!("../markup/page.css"), include_str!("../markup/drill.css"));

/// The width of the chart in SVG units, which the next two constants also use.
const WIDTH: f64 = 1000.0;
const NAMES: f64 = 110.0;
const ROW: usize = 34;
/// The number of seconds before the fault that the chart shows.
const BEFORE: f64 = 3.0;

#[derive(Serialize)]
struct Page<'a> {
    cluster: &'a str,
    made: &'a str,
    drills: Vec<Chart<'a>>,
    style: &'static str,
    style_hash: String,
}

#[derive(Serialize)]
struct Chart<'a> {
    fault: &'a str,
    hit: String,
    passed: bool,
    findings: Vec<String>,
    changes: Vec<(String, &'a str, &'static str)>,
    bars: Vec<Bars>,
    ticks: Vec<(f64, u32)>,
    height: usize,
}

#[derive(Serialize)]
struct Bars {
    name: String,
    top: usize,
    parts: Vec<Bar>,
}

#[derive(Serialize)]
struct Bar {
    left: f64,
    width: f64,
    look: State,
    hint: String,
}

/// The mapping from timeline seconds to horizontal positions in the chart.
struct Scale {
    from: f64,
    to: f64,
}

impl Scale {
    fn at(&self, seconds: f64) -> f64 {
        let share = (seconds.clamp(self.from, self.to) - self.from) / (self.to - self.from);
        (NAMES + share * (WIDTH - NAMES)).round()
    }

    fn bar(&self, span: Span, fault: f64) -> Option<Bar> {
        let (left, right) = (self.at(span.from), self.at(span.to));
        let hint = format!("{}, {:.1} to {:.1} s", span.state.words(), span.from - fault, span.to - fault);
        (right > left).then_some(Bar { left, width: right - left, look: span.state, hint })
    }
}

/// Renders the drills of one cluster in the given order. `created_at` is the timestamp shown on the
/// page.
pub fn page(drills: &[Drill], made: &str) -> Result<String, Error> {
    let page = Page {
        cluster: drills.first().map_or("", |drill| &drill.cluster),
        made,
        drills: drills.iter().map(Drill::chart).collect(),
        style: STYLE,
        style_hash: hash(STYLE),
    };
    filled(TEMPLATE, &page)
}

impl Drill {
    fn chart(&self) -> Chart<'_> {
        let members = &self.course.members;
        let end = members.values().flatten().map(|span| span.to).fold(self.at + 1.0, f64::max);
        let scale = Scale { from: self.at - BEFORE, to: end };
        let row = |(place, (name, spans)): (usize, (&str, &[Span]))| Bars {
            name: name.to_owned(),
            top: ROW * place,
            parts: spans.iter().filter_map(|span| scale.bar(*span, self.at)).collect(),
        };
        let written = self.course.written();
        let members = members.iter().map(|(name, spans)| (name.as_str(), spans.as_slice()));
        let bars: Vec<Bars> =
            [("rows written", written.as_slice())].into_iter().chain(members).enumerate().map(row).collect();
        let changes = self.course.changes(self.at).into_iter();
        Chart {
            fault: &self.fault,
            hit: self.hit.join(", "),
            passed: self.passed(),
            findings: self.findings(),
            changes: changes
                .map(|(at, host, state)| (format!("{:.1}", at - self.at), host, state.words()))
                .collect(),
            ticks: ticks(end - self.at).map(|tick| (scale.at(self.at + f64::from(tick)), tick)).collect(),
            height: ROW * bars.len(),
            bars,
        }
    }
}

/// Returns at most twelve evenly spaced axis ticks at round numbers of seconds.
fn ticks(seconds: f64) -> impl Iterator<Item = u32> {
    let steps = [5, 10, 30, 60, 120, 300, 600];
    let step = steps.into_iter().find(|step| seconds / f64::from(*step) < 12.0).unwrap_or(3600);
    (0..).map(move |tick| tick * step).take_while(move |tick| f64::from(*tick) < seconds)
}
