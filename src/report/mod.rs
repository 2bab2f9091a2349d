//! Output for users and programs: progress during a run, and reports as text, JSON and HTML.
//!
//! [`Ui`] wraps standard output and standard error and applies the output options. A [`Reporter`]
//! receives the events of a run and displays them as spinners on a terminal, as log lines, or as
//! JSON lines.
//!
//! The other modules render finished results. A command fills in a data type such as
//! [`plan::PlanReport`], [`drift::DriftReport`] or [`status::ClusterStatus`] and then calls the
//! method for the requested format. This module works only on data and never contacts a host.
//!
//! Text from hosts and user files is untrusted. It must pass through [`sanitize`] before it reaches
//! a terminal, and HTML and SVG are rendered through [`markup`], which escapes every value.

pub mod sanitize;
pub mod component_progress;
pub(crate) mod console_page;
pub mod debug_log;
pub(crate) mod declared_groups;
pub mod diff;
pub mod domain_loss;
pub mod drill;
pub mod drift;
pub mod endpoint;
pub mod faults;
pub mod host_loss;
mod faults_page;
mod diagnostic;
mod activity;
mod excerpt;
mod snippet;
mod key_diff;
mod layout;
mod event_text;
pub mod markup;
pub mod lock;
pub(crate) mod text;
pub mod diagram;
mod plain;
pub(crate) mod outputs;
pub mod passphrase;
pub mod plan;
mod plan_entry;
mod plan_new_resources;
mod plan_markdown;
pub mod plan_page;
mod plan_overview;
mod plan_text;
pub mod problems;
pub mod run;
pub mod section;
mod service;
pub(crate) mod size;
pub mod status;
pub mod stored_terms;
pub mod table;
pub(crate) mod task_progress;
pub(crate) mod time;
mod tty;
pub mod topology;
pub mod ui;
pub mod error;

use std::sync::Arc;

use crate::exec::{Event, EventSink};
use event_text::Verbosity;
use plain::PlainReporter;
use tty::TtyReporter;
use ui::Ui;

/// The destination of a run's events. Dropping it clears its progress lines.
#[derive(Debug)]
pub enum Reporter {
    /// Progress lines that are redrawn in place on standard error.
    Tty(TtyReporter),
    /// Log lines on standard error.
    Plain(Arc<PlainReporter>),
    /// One JSON line per event on standard output.
    Json(Ui),
    Silent,
}

impl Reporter {
    /// Creates the reporter for a read-only command, which reports progress only on a terminal or
    /// in verbose mode.
    pub fn for_read_only(ui: &Ui) -> Self {
        if ui.can_draw_progress() || ui.is_verbose() { Self::new(ui) } else { Self::Silent }
    }

    /// Creates the reporter for a command that makes changes, such as `apply`.
    pub fn new(ui: &Ui) -> Self {
        let detail = Verbosity { verbose: ui.is_verbose() };
        if ui.is_json() {
            Self::Json(ui.clone())
        } else if ui.is_quiet() {
            Self::Silent
        } else if ui.can_draw_progress() {
            Self::Tty(TtyReporter::new(detail, ui.error_paint()))
        } else {
            Self::Plain(PlainReporter::new(detail, ui.error_paint()))
        }
    }

    /// Starts the periodic heartbeat of the plain reporter. Requires a tokio runtime.
    pub fn start_heartbeat(&self) {
        if let Self::Plain(plain) = self {
            PlainReporter::spawn_heartbeat(plain);
        }
    }

    /// Clears the progress lines from the terminal.
    pub fn finish(&self) {
        if let Self::Tty(tty) = self {
            tty.finish();
        }
    }
}

impl EventSink for Reporter {
    fn event(&self, event: Event) {
        match self {
            Self::Tty(tty) => tty.event(&event),
            Self::Plain(plain) => plain.event(&event),
            Self::Json(ui) => {
                let mut line = serde_json::to_value(&event).unwrap_or_default();
                if let Some(map) = line.as_object_mut() {
                    map.insert("type".to_owned(), "event".into());
                }
                // A closed pipe must not abort a run halfway.
                let _ = ui.json(&line);
            }
            Self::Silent => {}
        }
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        self.finish();
    }
}
