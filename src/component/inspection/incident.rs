//! Groups a timeline into incidents.

use serde::Serialize;

use super::cause::{Cause, Interruption, LOG_DELAY};
use super::event::{EventKind, NodeEvent};
use super::lost_commits::LostCommits;
use super::timeline::Timeline;

/// Periods without writes belong to one incident if they are closer than this.
const PAUSE_SECONDS: f64 = 10.0;
/// Repeats of a fault, and alerts, belong to an incident that ended at most this long before.
const AFTERMATH_SECONDS: f64 = 300.0;
const MAX_EVIDENCE: usize = 12;

#[derive(Debug, Serialize)]
pub(crate) struct Incident {
    pub start: f64,
    pub end: f64,
    pub is_ongoing: bool,
    #[serde(flatten)]
    pub cause: Cause,
    /// The time without writes, or `None` if the recorder did not watch.
    pub downtime_seconds: Option<f64>,
    pub promotions: Vec<Promotion>,
    pub last_change: Option<NodeEvent>,
    pub evidence: Vec<NodeEvent>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Promotion {
    pub from: Option<String>,
    pub to: String,
    pub lost_commits: LostCommits,
}

impl Incident {
    /// Returns the incidents from `since` to the present, oldest first.
    pub(crate) fn all(timeline: &Timeline, since: f64) -> Vec<Self> {
        let mut incidents = Vec::<Self>::new();
        for (start, end) in interruptions(timeline, since) {
            let previous = incidents.last().map_or(f64::MIN, |incident| incident.end + 1.0);
            let horizon = previous.max(start - timeline.failover_seconds - LOG_DELAY);
            let primary = timeline.primary_before(start);
            incidents.push(Self::of_interruption(&Interruption { timeline, horizon, start, end, primary }));
        }
        let interrupted = incidents.len();
        for event in &timeline.events {
            let Some(cause) = Cause::of_fault(timeline, event) else { continue };
            let is_part = |(index, incident): &(usize, &mut Self)| {
                let is_aftermath =
                    event.kind == EventKind::Alert || (*index >= interrupted && incident.cause == cause);
                let delay = if is_aftermath { AFTERMATH_SECONDS } else { 0.0 };
                (is_aftermath || (*index < interrupted && event.kind != EventKind::ReleaseFailed))
                    && event.time >= incident.start - timeline.failover_seconds - LOG_DELAY
                    && event.overlaps(incident.start - LOG_DELAY, incident.end + delay)
            };
            if let Some((_, incident)) = incidents.iter_mut().enumerate().rfind(is_part) {
                incident.add_evidence(event);
            } else {
                let mut incident = Self::new(timeline, cause, event.time, event.end());
                // Every period without writes is an incident of its own.
                incident.downtime_seconds = incident.downtime_seconds.and(Some(0.0));
                incident.add_evidence(event);
                incidents.push(incident);
            }
        }
        incidents.sort_by(|one, other| one.start.total_cmp(&other.start));
        incidents
    }

    fn new(timeline: &Timeline, cause: Cause, start: f64, end: f64) -> Self {
        let measured = timeline.availability(start - 0.5, end);
        let is_change = |event: &&NodeEvent| matches!(event.kind, EventKind::Run | EventKind::Release);
        Self {
            start,
            end,
            is_ongoing: end >= timeline.now,
            cause,
            downtime_seconds: measured.percent().and(Some(measured.downtime_seconds)),
            promotions: Vec::new(),
            last_change: timeline.between(f64::MIN, start + 1.0).rfind(is_change).cloned(),
            evidence: Vec::new(),
        }
    }

    fn of_interruption(interruption: &Interruption<'_>) -> Self {
        let &Interruption { timeline, horizon, start, end, mut primary } = interruption;
        let mut incident = Self::new(timeline, interruption.cause(), start, end);
        for event in timeline.between(horizon, end + 1.0).filter(|event| event.is_listed()) {
            let is_former = Some(event.node.as_str()) == interruption.primary;
            let is_fault = Cause::of_event(event).is_some() || event.kind == EventKind::DcsLost;
            let is_recent = event.end() >= start - 2.0 && (is_former || event.kind != EventKind::OomCounter);
            if is_recent || (is_former && is_fault) {
                incident.add_evidence(event);
            }
            if event.kind == EventKind::Promoted {
                let lost_commits = match incident.cause.name {
                    "restore" => LostCommits::unknown("all after the target time of the restore"),
                    _ if interruption.command().is_some_and(|command| command.starts_with("dr ")) => {
                        LostCommits::unknown("unknown: the former primary is in another region")
                    }
                    _ => LostCommits::after(timeline, event, primary),
                };
                let from = primary.replace(&event.node).map(str::to_owned);
                incident.promotions.push(Promotion { from, to: event.node.clone(), lost_commits });
            }
        }
        incident
    }

    fn add_evidence(&mut self, event: &NodeEvent) {
        let is_repeat = |old: &NodeEvent| {
            (old.kind, &old.node, &old.subject) == (event.kind, &event.node, &event.subject)
        };
        if self.evidence.len() < MAX_EVIDENCE && !self.evidence.iter().any(is_repeat) {
            self.evidence.push(event.clone());
        }
    }
}

/// Returns the periods without writes and the promotions, with close neighbours merged.
fn interruptions(timeline: &Timeline, since: f64) -> Vec<(f64, f64)> {
    let mut periods = timeline.availability(since, timeline.now).outages;
    let promotions = timeline.events.iter().filter(|event| event.kind == EventKind::Promoted);
    periods.extend(promotions.map(|event| (event.time, event.time)));
    periods.sort_by(|one, other| one.0.total_cmp(&other.0));
    periods.dedup_by(|next, previous| {
        let is_close = next.0 < previous.1 + PAUSE_SECONDS;
        if is_close {
            previous.1 = previous.1.max(next.1);
        }
        is_close
    });
    periods
}
