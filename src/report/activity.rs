//! Tracks what each host is currently doing, based on the events of a run.

use std::collections::BTreeMap;

use super::event_text::format_batch;
use crate::exec::Event;

/// The current activity of one host.
#[derive(Debug, Default)]
struct HostActivity {
    /// The steps that were sent to the host as one batch and have not finished yet.
    steps: Vec<String>,
    /// The host's latest progress message, if any.
    progress: Option<String>,
}

/// The current activity of each busy host.
#[derive(Debug, Default)]
pub(super) struct ActivityTracker(BTreeMap<String, HostActivity>);

impl ActivityTracker {
    /// Processes an event and returns the host whose activity changed, if any.
    pub(super) fn record<'e>(&mut self, event: &'e Event) -> Option<&'e str> {
        match event {
            Event::BatchStarted { host, steps } => {
                self.0.insert(host.clone(), HostActivity { steps: steps.clone(), progress: None });
                Some(host)
            }
            Event::Progress { host, what } => {
                // Create the host's entry if it is missing, because file uploads report progress before the
                // host's batch starts.
                self.0.entry(host.clone()).or_default().progress = Some(what.clone());
                Some(host)
            }
            Event::StepEnded { host, id, .. } => {
                let work = self.0.get_mut(host)?;
                work.steps.retain(|step| step != id);
                if work.steps.is_empty() {
                    self.0.remove(host);
                }
                Some(host)
            }
            Event::Unreachable { host, .. } => {
                self.0.remove(host);
                Some(host)
            }
            _ => None,
        }
    }

    /// Describes the activity of `host`, starting with its progress message.
    pub(super) fn describe_host(&self, host: &str) -> Option<String> {
        self.0.get(host).map(describe_activity)
    }

    /// Lists the busy hosts with their progress messages, as in `busy: node1 (patroni, 12 of 125), node2`.
    pub(super) fn describe_busy_hosts(&self) -> Option<String> {
        let describe = |(host, work): (&String, &HostActivity)| {
            work.progress.as_ref().map_or_else(|| host.clone(), |progress| format!("{host} ({progress})"))
        };
        let hosts: Vec<String> = self.0.iter().map(describe).collect();
        (!hosts.is_empty()).then(|| format!("busy: {}", hosts.join(", ")))
    }
}

fn describe_activity(work: &HostActivity) -> String {
    let steps = format_batch(&work.steps);
    match &work.progress {
        None => steps,
        Some(progress) if steps.is_empty() => progress.clone(),
        Some(progress) => format!("{progress} ({steps})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uploads_before_a_batch_are_reported() {
        let mut busy = ActivityTracker::default();
        busy.record(&Event::Progress { host: "n1".into(), what: "receives k3s, 3 of 99 MiB".into() });
        assert_eq!(busy.describe_host("n1").unwrap(), "receives k3s, 3 of 99 MiB");
        busy.record(&Event::BatchStarted { host: "n1".into(), steps: vec!["download:k3s".into()] });
        assert_eq!(busy.describe_host("n1").unwrap(), "download:k3s");
    }
}
