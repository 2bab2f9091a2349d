//! The inventory, the time zone and the warnings that `why`, `insights` and `forecast` share.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};

use crate::component::inspection::probe::Gap;
use crate::component::pgbackrest::{TargetTime, cluster_zone};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::plan::tagged_json;
use crate::report::sanitize::sanitize_line;
use crate::report::time::{format_unix_time, unix_now, unix_time};
use crate::report::ui::Ui;
use crate::workspace::{Workspace, tolerant_load};

pub(super) struct InspectionSession<'a> {
    pub ui: &'a Ui,
    pub workspace: Workspace,
    pub zone: TimeZone,
}

impl<'a> InspectionSession<'a> {
    pub(super) fn load(ui: &'a Ui, globals: &Globals) -> Result<Self, Failure> {
        let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::IfReadable)?;
        let zone = cluster_zone(workspace.inventory.cluster.timezone.as_deref()).map_err(usage_error)?;
        Ok(Self { ui, workspace, zone })
    }

    /// Resolves `--since` and `--until`. A period without an end lasts until `f64::MAX`.
    pub(super) fn period(
        &self,
        since: &TargetTime,
        until: Option<&TargetTime>,
    ) -> Result<(f64, f64), Failure> {
        let resolve = |time: &TargetTime| {
            time.resolve(&self.zone, Timestamp::now()).map(unix_time).map_err(usage_error)
        };
        let (since, until) = (resolve(since)?, until.map_or(Ok(f64::MAX), resolve)?);
        if since > until.min(unix_now()) {
            let message = format!("the period ends before its start at {}", self.date(since));
            return Err(usage_error(message).hint("choose an earlier --since"));
        }
        Ok((since, until))
    }

    pub(super) fn date(&self, time: f64) -> String {
        format_unix_time(time, &self.zone, "%F %T %Z")
    }

    /// Returns the records of everything that the command could not determine.
    pub(super) fn caveats(&self, gaps: &[Gap], mut notes: Vec<String>) -> Vec<Value> {
        if !self.workspace.inventory.has_built_in("recorder") {
            notes.push(
                "enable [recorder] in the inventory to record downtime, lost commits and trends".to_owned(),
            );
        }
        let notes = notes.into_iter().map(|message| json!({ "type": "note", "message": message }));
        gaps.iter().map(|gap| tagged_json("unreadable", gap)).chain(notes).collect()
    }

    /// Prints a report as `records` or as `text`, and returns the exit status.
    pub(super) fn print(&self, records: &[Value], text: &str, has_findings: bool) -> Result<Exit, Failure> {
        let mut exit = if has_findings { Exit::Differs } else { Exit::Clean };
        if has_findings || !self.ui.is_quiet() {
            self.ui.print(text)?;
        }
        for record in records {
            self.ui.json(record)?;
            let field = |name: &str| sanitize_line(record[name].as_str().unwrap_or_default());
            if record["type"] == "note" {
                self.ui.note(&format!("note: {}", field("message")));
            } else if record["type"] == "unreadable" {
                self.ui.print_error(&format!("warning: cannot read {}: {}", field("node"), field("message")));
                exit = Exit::Unreachable;
            }
        }
        Ok(exit)
    }
}

/// Formats an indented line of a finding.
pub(super) fn detail(label: &str, text: &str) -> String {
    format!("  {label:<13} {}\n", sanitize_line(text))
}

fn usage_error(message: String) -> Failure {
    Failure::new(Reason::Usage, message)
}
