//! Summarizes the progress of a run with one line per component instead of one line per step.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use arcstr::ArcStr;

use super::text::pluralize;
use crate::exec::{Event, EventSink, Outcome, StepAction};

/// An event sink that prints one summary line per component instead of one line per successful step. The
/// summary is printed when the component's last planned step ends. All other events pass through unchanged.
pub(crate) struct ComponentProgress {
    output: Arc<dyn EventSink>,
    /// The component of each resource, by id.
    components: BTreeMap<ArcStr, ArcStr>,
    tallies: Mutex<BTreeMap<ArcStr, Tally>>,
}

/// The state of one component since its last summary line.
#[derive(Debug, Default)]
struct Tally {
    /// The planned steps that have not ended.
    remaining: BTreeSet<ArcStr>,
    /// The numbers of added, changed and removed resources, and of steps that did not complete.
    counts: [usize; 4],
    hosts: BTreeSet<String>,
}

const COUNT_NAMES: [&str; 4] = ["added", "changed", "removed", "not applied"];
const NOT_APPLIED: usize = 3;

impl ComponentProgress {
    /// Creates the sink from the component of each resource and the ids of the planned steps.
    pub(crate) fn new(
        output: Arc<dyn EventSink>,
        components: BTreeMap<ArcStr, ArcStr>,
        planned: Vec<ArcStr>,
    ) -> Self {
        let mut tallies: BTreeMap<ArcStr, Tally> = BTreeMap::new();
        for id in planned {
            if let Some(component) = components.get(&id) {
                tallies.entry(component.clone()).or_default().remaining.insert(id);
            }
        }
        Self { output, components, tallies: Mutex::new(tallies) }
    }

    fn tallies(&self) -> MutexGuard<'_, BTreeMap<ArcStr, Tally>> {
        self.tallies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the end of a step. `count` holds the step's host and the index of the counter to increment.
    fn end_step(&self, id: &str, count: Option<(&str, usize)>) {
        let Some(component) = self.components.get(id) else { return };
        let mut tallies = self.tallies();
        let tally = tallies.entry(component.clone()).or_default();
        if let Some((host, index)) = count {
            tally.counts[index] += 1;
            tally.hosts.extend((index != NOT_APPLIED).then(|| host.to_owned()));
        }
        if tally.remaining.remove(id) && tally.remaining.is_empty() {
            self.report(component, tally);
        }
    }

    fn report(&self, component: &str, tally: &mut Tally) {
        let Tally { counts, hosts, .. } = std::mem::take(tally);
        if hosts.is_empty() {
            return;
        }
        let counts = counts.into_iter().zip(COUNT_NAMES).filter(|(count, _)| *count > 0);
        let counts: Vec<String> = counts.map(|(count, name)| format!("{count} {name}")).collect();
        let text = format!("{component}: {} ({})", counts.join(", "), pluralize(hosts.len(), "node"));
        self.output.event(Event::Note { text });
    }
}

impl EventSink for ComponentProgress {
    fn event(&self, event: Event) {
        let Event::StepEnded { host, id, outcome, deed, millis } = event else {
            return self.output.event(event);
        };
        let (outcome, index) = match outcome {
            // Forward the step as unchanged: reporters then print no line for it, but still update the host's
            // activity.
            Outcome::Changed => (Outcome::Unchanged, Some(deed.unwrap_or(StepAction::Changed).count_index())),
            Outcome::Unchanged => (Outcome::Unchanged, None),
            incomplete => (incomplete, Some(NOT_APPLIED)),
        };
        self.output.event(Event::StepEnded { host: host.clone(), id: id.clone(), outcome, deed, millis });
        self.end_step(&id, index.map(|index| (host.as_str(), index)));
    }

    fn step_needed_no_change(&self, id: &str) {
        self.end_step(id, None);
    }

    /// Prints the summaries that are still pending, because the run was interrupted or a change was not
    /// planned.
    fn flush(&self) {
        for (component, tally) in &mut *self.tallies() {
            self.report(component, tally);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::event_text::{Verbosity, format_event};
    use crate::report::ui::OutputStyle;

    #[derive(Default)]
    struct Lines(Mutex<Vec<String>>);

    impl EventSink for Lines {
        fn event(&self, event: Event) {
            let line = format_event(&event, Verbosity { verbose: false }, OutputStyle::default());
            self.0.lock().unwrap().extend(line);
        }
    }

    #[test]
    fn successes_are_counted_and_failures_are_shown() {
        let steps = [
            ("n1/a", "etcd"),
            ("n2/a", "etcd"),
            ("n1/b", "etcd"),
            ("n1/c", "dns"),
            ("n1/d", "dns"),
            ("n1/e", "dns"),
        ];
        let components: BTreeMap<ArcStr, ArcStr> = steps.map(|(id, name)| (id.into(), name.into())).into();
        let (lines, planned) = (Arc::new(Lines::default()), components.keys().cloned().collect());
        let progress = ComponentProgress::new(lines.clone(), components, planned);
        let end = |id: &str, outcome, deed| {
            progress.event(Event::StepEnded {
                host: id[..2].into(),
                id: id.into(),
                outcome,
                deed,
                millis: 1,
            });
        };
        end("n1/a", Outcome::Changed, Some(StepAction::Added));
        end("n2/a", Outcome::Changed, Some(StepAction::Renewed));
        end("n1/c", Outcome::Changed, Some(StepAction::Removed));
        progress.step_needed_no_change("n1/b");
        end("n1/d", Outcome::Failed { why: "disk full".into() }, None);
        progress.flush();
        assert_eq!(
            *lines.0.lock().unwrap(),
            [
                "etcd: 1 added, 1 changed (2 nodes)",
                "n1/d: failed: disk full",
                "dns: 1 removed, 1 not applied (1 node)"
            ]
        );
    }
}
