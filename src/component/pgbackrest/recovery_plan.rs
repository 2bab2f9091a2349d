//! Resolves a recovery target to a backup, a timeline and a stopping point.

use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};
use serde_json::{Value, json};

use super::catalog::{BackupSet, Catalog, History};
use super::target_time::format_time;
use super::wal::Lsn;
use crate::base::printed_command::{HACLUSTER, static_message};

fn list_hint() -> &'static str {
    static_message!("`{HACLUSTER} backup list` shows the backups and the recoverable ranges")
}

/// The point at which WAL replay stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecoveryStop {
    /// Replay stops before the first commit after this time.
    Time(Timestamp),
    /// Replay stops after the WAL record at this LSN.
    Lsn(Lsn),
    EndOfBackup,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecoveryPlan {
    pub backup: BackupSet,
    /// The timeline that recovery follows.
    pub timeline: u32,
    /// The timeline on which the target lies: `timeline` or one of its ancestors.
    pub target_timeline: u32,
    pub stop: RecoveryStop,
    /// The start of the last archived WAL segment. It is set if recovery may stop at the end of the
    /// archive when the target time lies beyond it.
    pub end_of_archive: Option<Lsn>,
    /// A WAL segment that is missing from the archive and that recovery may need before it reaches
    /// the target.
    pub gap: Option<String>,
}

/// The reason why a target cannot be restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unresolvable {
    pub message: String,
    pub hint: String,
}

impl Unresolvable {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), hint: list_hint().to_owned() }
    }
}

impl RecoveryPlan {
    /// Plans a recovery to `time` along `history`. If the user chose no history, the timeline that
    /// was current at that time is used.
    pub(crate) fn to_time(
        catalog: &Catalog,
        time: Timestamp,
        history: Option<&History>,
        zone: &TimeZone,
    ) -> Result<Self, Unresolvable> {
        let then_current = catalog.timeline_current_at(time);
        let (history, target_timeline) = match history {
            Some(history) => (history.clone(), history.timeline()),
            None => (catalog.history_through(then_current), then_current),
        };
        let complete_by = |time| catalog.backups_in(&history).rfind(|backup| backup.usable_from <= time);
        // A target equal to the stop time that pgBackRest shows, which is rounded down, selects the
        // end of that backup.
        let backup = complete_by(time).or_else(|| complete_by(time.checked_add(1.second()).ok()?));
        let backup = backup.ok_or_else(|| {
            let first = catalog.backups_in(&history).next().map(|first| format_time(first.usable_from, zone));
            let earliest = first.map_or_default(|time| format!("; the earliest recoverable time is {time}"));
            Unresolvable::new(format!("no backup was complete at {}{earliest}", format_time(time, zone)))
        })?;
        require_wal(catalog, &history, backup, Lsn(backup.stop.0 - 1))?;
        let gap = catalog.gap_after(&history, backup);
        let last = catalog.segments_in(&history).next_back().filter(|_| gap.is_none());
        Ok(Self {
            backup: backup.clone(),
            timeline: history.timeline(),
            target_timeline,
            stop: RecoveryStop::Time(time.max(backup.usable_from)),
            end_of_archive: last.map(|last| catalog.segment_size.start(last.number)),
            gap: gap.map(|segment| catalog.segment_size.name(segment)),
        })
    }

    pub(crate) fn to_lsn(catalog: &Catalog, history: &History, lsn: Lsn) -> Result<Self, Unresolvable> {
        let backup = catalog.backups_in(history).rfind(|backup| backup.stop <= lsn);
        let backup =
            backup.ok_or_else(|| Unresolvable::new(format!("no backup was complete at LSN {lsn}")))?;
        require_wal(catalog, history, backup, lsn)?;
        Ok(Self {
            backup: backup.clone(),
            timeline: history.timeline(),
            target_timeline: history.timeline_at(lsn),
            stop: RecoveryStop::Lsn(lsn),
            end_of_archive: None,
            gap: None,
        })
    }

    pub(crate) fn to_backup(catalog: &Catalog, label: &str) -> Result<Self, Unresolvable> {
        let backup = catalog.backups.iter().find(|backup| backup.label == label);
        let backup = backup.ok_or_else(|| Unresolvable::new(format!("there is no usable backup {label}")))?;
        require_wal(catalog, &catalog.ancestry(backup.timeline), backup, Lsn(backup.stop.0 - 1))?;
        Ok(Self {
            backup: backup.clone(),
            timeline: backup.timeline,
            target_timeline: backup.timeline,
            stop: RecoveryStop::EndOfBackup,
            end_of_archive: None,
            gap: None,
        })
    }

    /// Plans a recovery to a WAL record that a search found in one or more histories (chains of
    /// timelines). Every match must be the same record.
    pub(crate) fn to_unique(
        catalog: &Catalog,
        subject: &str,
        mut found: Vec<(&History, Lsn)>,
        zone: &TimeZone,
    ) -> Result<Self, Unresolvable> {
        let mut records = Vec::new();
        found.retain(|(history, lsn)| {
            let record = (history.timeline_at(*lsn), *lsn);
            let is_new = !records.contains(&record);
            records.push(record);
            is_new
        });
        match found.as_slice() {
            [] => Err(Unresolvable::new(format!("{subject} is not in the WAL archive"))),
            [(history, lsn)] => Self::to_lsn(catalog, history, *lsn),
            several => {
                let lines =
                    several.iter().map(|(history, lsn)| describe_choice(catalog, history, *lsn, zone));
                Err(Unresolvable {
                    message: format!(
                        "{subject} exists in {} histories:{}",
                        several.len(),
                        lines.collect::<String>()
                    ),
                    hint: "choose one of the timelines with --timeline".to_owned(),
                })
            }
        }
    }

    /// Returns the fields of the agent's `recover` request.
    pub(crate) fn request(&self) -> Value {
        let (setting, value) = match self.stop {
            RecoveryStop::Time(time) => ("recovery_target_time", time.strftime("%F %T%.6f+00").to_string()),
            RecoveryStop::Lsn(lsn) => ("recovery_target_lsn", lsn.to_string()),
            RecoveryStop::EndOfBackup => ("recovery_target", "immediate".to_owned()),
        };
        // A numeric target timeline requires a history file, which the backup's own timeline may
        // lack, so that timeline is requested as "current".
        let is_own = self.timeline == self.backup.timeline;
        json!({
            "backup": { "label": self.backup.label, "size": self.backup.size },
            "timeline": if is_own { "current".to_owned() } else { self.timeline.to_string() },
            "target": { "setting": setting, "value": value },
            "end_of_archive": self.end_of_archive.map(|lsn| lsn.0),
        })
    }
}

fn require_wal(
    catalog: &Catalog,
    history: &History,
    backup: &BackupSet,
    until: Lsn,
) -> Result<(), Unresolvable> {
    let missing = catalog.first_missing(history, backup);
    if missing.number > catalog.segment_size.number(until) {
        return Ok(());
    }
    let name = catalog.segment_size.name(missing);
    Err(Unresolvable::new(format!(
        "the archive lacks WAL segment {name}, which recovery from {} needs",
        backup.label
    )))
}

fn describe_choice(catalog: &Catalog, history: &History, lsn: Lsn, zone: &TimeZone) -> String {
    let timeline = history.timeline();
    let successor = catalog.succession().into_iter().find(|(later, _)| *later > timeline);
    let state = successor.map_or_else(
        || "the current history".to_owned(),
        |(_, began)| {
            format!("replaced at {}", format_time(began.round(jiff::Unit::Second).unwrap_or(began), zone))
        },
    );
    format!("\n  --timeline {timeline}: at LSN {lsn}, {state}")
}
