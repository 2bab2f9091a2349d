//! Shows the phases of releases, and the output of their migrations, during a run.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use crate::exec::{Event, EventSink, Outcome};
use crate::playbook::expand::Resource;

pub(super) const TRANSFER: &str = "transfer";
const MIGRATE: &str = "migrate";
/// The playbook, the step and the phase.
const PHASES: [(&str, &str, &str); 7] = [
    ("app-docker", "image", "pull"),
    ("app-docker", "built-image", TRANSFER),
    ("app-docker", "migration", MIGRATE),
    ("app-docker", "release", "health"),
    ("app", "image", "pull"),
    ("app", "migration", MIGRATE),
    ("app", "objects", "health"),
];

pub(crate) struct ReleaseProgress {
    output: Arc<dyn EventSink>,
    /// Whether the output has neither the lines that steps print nor each step's result.
    is_brief: bool,
    /// The application and the phase of each of their steps, by id.
    steps: BTreeMap<String, (String, Option<&'static str>)>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Whether each host's current batch has a migration.
    is_migrating: BTreeMap<String, bool>,
    /// The time of each upload whose image is not loaded yet, by application and host.
    uploads: BTreeMap<(String, String), u64>,
}

impl ReleaseProgress {
    pub(crate) fn new(output: Arc<dyn EventSink>, resources: &[Resource], is_brief: bool) -> Self {
        let describe = |resource: &Resource| {
            let app = resource
                .item
                .as_deref()
                .filter(|_| ["app", "app-docker", "job"].contains(&&*resource.playbook))?;
            let phase = PHASES.iter().find(|(playbook, step, _)| resource.is_step(playbook, step));
            Some((resource.id.to_string(), (app.to_owned(), phase.map(|(.., phase)| *phase))))
        };
        Self {
            output,
            is_brief,
            steps: resources.iter().filter_map(describe).collect(),
            state: Mutex::default(),
        }
    }
}

impl EventSink for ReleaseProgress {
    fn event(&self, mut event: Event) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        match &mut event {
            Event::Phase { subject, phase: TRANSFER, host, millis } => {
                state.uploads.insert((subject.clone(), host.clone()), *millis);
                return;
            }
            Event::BatchStarted { host, steps } => {
                let is_migration = |id| self.steps.get(id).is_some_and(|(_, phase)| *phase == Some(MIGRATE));
                state.is_migrating.insert(host.clone(), steps.iter().any(is_migration));
            }
            Event::Output { host, line } if self.is_brief && state.is_migrating.get(host) == Some(&true) => {
                self.output.event(Event::Note { text: format!("{host} | {line}") });
            }
            Event::StepEnded { host, id, outcome, deed, millis }
                if let Some((app, phase)) = self.steps.get(id) =>
            {
                let upload = phase
                    .filter(|phase| *phase == TRANSFER)
                    .and_then(|_| state.uploads.remove(&(app.clone(), host.clone())));
                if let Some(phase) =
                    phase.filter(|phase| deed.is_some() && (*phase != TRANSFER || upload.is_some()))
                {
                    let millis = *millis + upload.unwrap_or_default();
                    self.output.event(Event::Phase {
                        subject: app.clone(),
                        phase,
                        host: host.clone(),
                        millis,
                    });
                }
                // The summary has the whole error with its line breaks, and lists the skipped steps.
                match outcome {
                    Outcome::Failed { why } if self.is_brief => {
                        *why = why.lines().last().unwrap_or_default().to_owned()
                    }
                    Outcome::Skipped { .. } if self.is_brief => *outcome = Outcome::Unchanged,
                    _ => {}
                }
            }
            _ => {}
        }
        self.output.event(event);
    }
}
