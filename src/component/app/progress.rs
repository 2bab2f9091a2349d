//! Shows the phases of releases, and the output of their migrations, during a run.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use crate::exec::{Event, EventSink, Outcome};
use crate::playbook::expand::Resource;

const LOAD: &str = "load";
/// A shorter load only added a small layer or a tag, and is not shown.
const MIN_LOAD_MILLIS: u64 = 1000;
const MIGRATE: &str = "migrate";
/// The playbook, the step and the phase.
const PHASES: [(&str, &str, &str); 7] = [
    ("app-docker", "image", "pull"),
    ("app-docker", "built-image", LOAD),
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
    /// Whether each host's current batch has a migration.
    is_migrating: Mutex<BTreeMap<String, bool>>,
}

impl ReleaseProgress {
    pub(crate) fn new(output: Arc<dyn EventSink>, resources: &[Resource], is_brief: bool) -> Self {
        let describe = |resource: &Resource| {
            let app = resource.scope()?.strip_prefix("app-")?;
            let phase = PHASES.iter().find(|(playbook, step, _)| resource.is_step(playbook, step));
            Some((resource.id.to_string(), (app.to_owned(), phase.map(|(.., phase)| *phase))))
        };
        Self {
            output,
            is_brief,
            steps: resources.iter().filter_map(describe).collect(),
            is_migrating: Mutex::default(),
        }
    }
}

impl EventSink for ReleaseProgress {
    fn event(&self, mut event: Event) {
        let mut is_migrating = self.is_migrating.lock().unwrap_or_else(PoisonError::into_inner);
        match &mut event {
            Event::BatchStarted { host, steps } => {
                let is_migration = |id| self.steps.get(id).is_some_and(|(_, phase)| *phase == Some(MIGRATE));
                is_migrating.insert(host.clone(), steps.iter().any(is_migration));
            }
            Event::Output { host, line } if self.is_brief && is_migrating.get(host) == Some(&true) => {
                self.output.event(Event::Note { text: format!("{host} | {line}") });
            }
            Event::StepEnded { host, id, outcome, deed, millis }
                if let Some((app, phase)) = self.steps.get(id) =>
            {
                if let Some(phase) =
                    phase.filter(|phase| deed.is_some() && (*phase != LOAD || *millis >= MIN_LOAD_MILLIS))
                {
                    self.output.event(Event::Phase {
                        subject: app.clone(),
                        phase,
                        host: host.clone(),
                        millis: *millis,
                    });
                }
                // The summary has the whole error with its line breaks, and lists the skipped steps.
                match outcome {
                    Outcome::Failed { why } if self.is_brief => {
                        *why = why.lines().last().unwrap_or_default().to_owned();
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
