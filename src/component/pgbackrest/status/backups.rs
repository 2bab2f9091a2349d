//! The output of `backup list`: the backups of each instance, and its recoverable ranges.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::{Value, json};

use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::component::pgbackrest::catalog::Catalog;
use crate::component::pgbackrest::info::{self, BackupInfo, StanzaInfo};
use crate::component::pgbackrest::instance::Instance;
use crate::component::pgbackrest::ranges::{Range, TimelineState, recoverable_ranges};
use crate::component::pgbackrest::target_time::format_time;
use crate::report::size::format_bytes;
use crate::report::table::format_table;

/// One backup in the repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Backup {
    pub label: String,
    /// The backup type: `full`, `diff` or `incr`.
    pub kind: String,
    /// The completion time in UTC.
    pub end: String,
    #[serde(skip)]
    completed: Timestamp,
    /// The size of the database in bytes.
    #[serde(rename = "database_bytes")]
    pub size: u64,
    /// The space that the backup takes in the repository, in bytes.
    #[serde(rename = "repository_bytes")]
    pub kept: u64,
}

/// Why a backup is not used for restores.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Defect {
    /// The backup found page checksum errors in the live data.
    Damaged,
    /// The files of the backup failed verification.
    Corrupt,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct UnusableBackup {
    #[serde(flatten)]
    backup: Backup,
    defect: Defect,
}

/// The backups of one instance, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Backups {
    /// The component that owns the instance, or `None` for the Patroni cluster.
    #[serde(rename = "component", skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    #[serde(rename = "backups")]
    pub rows: Vec<Backup>,
    unusable: Vec<UnusableBackup>,
    /// The label of the newest backup, if that backup has page checksum errors.
    #[serde(skip)]
    pub damaged_label: Option<String>,
    /// The progress of the running backup in percent, if one is running.
    #[serde(rename = "progress_percent")]
    pub running: Option<u64>,
    /// The recoverable ranges, or `None` if the WAL archive was not read.
    #[serde(skip)]
    ranges: Option<Vec<Range>>,
}

impl Backups {
    /// Returns the command whose output [`Self::parse`] reads. It names the stanza, because pgBackRest's
    /// TLS server denies any other request.
    pub(crate) fn query(instance: &Instance) -> String {
        node_package::query(info::PROGRAM, ["show", &instance.stanza])
    }

    pub(crate) fn parse(text: &str, component: Option<&str>) -> Result<Self, String> {
        let info: StanzaInfo =
            serde_json::from_str(text).map_err(|error| format!("unexpected response: {error}"))?;
        let StanzaInfo { backups, progress, .. } = info.readable()?;
        let unusable = |entry: &BackupInfo| {
            let defect = if entry.is_damaged { Defect::Damaged } else { Defect::Corrupt };
            UnusableBackup { backup: entry.into(), defect }
        };
        Ok(Self {
            of: component.map(str::to_owned),
            rows: backups.iter().filter(|entry| entry.is_usable).map(Backup::from).collect(),
            unusable: backups.iter().filter(|entry| !entry.is_usable).map(unusable).collect(),
            damaged_label: backups
                .last()
                .filter(|newest| newest.is_damaged)
                .map(|newest| newest.label.clone()),
            running: progress,
            ranges: None,
        })
    }

    pub(crate) fn add_ranges(&mut self, catalog: &Catalog) {
        self.ranges = Some(recoverable_ranges(catalog));
    }

    pub(crate) fn json(&self) -> Value {
        let range = |range: &Range| {
            let (from, to) = (range.from.to_string(), range.to.to_string());
            json!({ "timeline": range.timeline, "from": from, "to": to, "state": range.state })
        };
        let mut line = json!(self);
        line["type"] = "backups".into();
        line["ranges"] = json!(self.ranges.as_ref().map(|all| all.iter().map(range).collect::<Vec<_>>()));
        line
    }

    pub(crate) fn text(&self, zone: &TimeZone) -> String {
        let mut text = self.of.as_ref().map_or_default(|of| format!("\n{of}\n"));
        text.extend(self.running.map(|percent| format!("A backup is running: {percent} %.\n")));
        if self.rows.is_empty() && self.unusable.is_empty() {
            return text + "There is no backup yet.\n";
        }
        let row = |backup: &Backup| {
            vec![
                format_time(backup.completed, zone),
                backup.kind.clone(),
                format_bytes(backup.size),
                format_bytes(backup.kept),
                backup.label.clone(),
            ]
        };
        let header = ["COMPLETED", "TYPE", "DB SIZE", "REPO SIZE", "LABEL", "DEFECT"];
        if self.rows.is_empty() {
            text += "There is no usable backup.\n";
        } else {
            text += &format_table(&header[..5], &self.rows.iter().map(row).collect::<Vec<_>>());
        }
        if !self.unusable.is_empty() {
            let row = |unusable: &UnusableBackup| {
                let defect = match unusable.defect {
                    Defect::Damaged => "damaged pages",
                    Defect::Corrupt => "failed verification",
                };
                [row(&unusable.backup), vec![defect.to_owned()]].concat()
            };
            text += "\nRestores do not use these backups:\n";
            text += &format_table(&header, &self.unusable.iter().map(row).collect::<Vec<_>>());
        }
        text + &self.ranges.as_ref().map_or_default(|ranges| self.ranges_text(ranges, zone))
    }

    fn ranges_text(&self, ranges: &[Range], zone: &TimeZone) -> String {
        if ranges.is_empty() {
            return "\nNo time is recoverable, because the archive lacks the WAL of these backups.\n"
                .to_owned();
        }
        let row = |range: &Range| {
            let state = match range.state {
                TimelineState::Current => "current",
                TimelineState::Ancestor => "ancestor",
                TimelineState::Replaced => "replaced",
            };
            vec![
                range.timeline.to_string(),
                format_time(range.from, zone),
                format_time(range.to, zone),
                state.into(),
            ]
        };
        let table =
            format_table(&["TIMELINE", "FROM", "TO", "STATE"], &ranges.iter().map(row).collect::<Vec<_>>());
        let of = self.of.as_ref().map_or_default(|of| format!(" --component {of}"));
        format!("\n{table}\n`{HACLUSTER} restore TIME{of}` recovers to any time in these ranges.\n")
    }
}

impl From<&BackupInfo> for Backup {
    fn from(entry: &BackupInfo) -> Self {
        let completed = Timestamp::from_second(entry.completed).unwrap_or_default();
        let end = completed.strftime("%Y-%m-%dT%H:%M:%S+00").to_string();
        Self {
            label: entry.label.clone(),
            kind: entry.kind.clone(),
            end,
            completed,
            size: entry.size,
            kept: entry.stored,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::component::pgbackrest::tests::read_info;

    /// The output of pgBackRest 2.55, without the unused fields.
    const INFO: &str = r#"[{"backup":[{"database":{"id":1},"error":false,"info":{"delta":23498752,"repository":{"delta":2831155},"size":23498752},"label":"20261220-093134F","timestamp":{"start":1797759094,"stop":1797759103},"type":"full"}],"name":"cold","repo":[{"key":1,"status":{"code":0,"message":"ok"}}],"status":{"code":0,"message":"ok"}}]"#;

    #[test]
    fn backups_are_listed_with_a_time_that_restore_accepts() {
        let empty = r#"[{"backup":[],"name":"cold-timescaledb","status":{"code":2}}]"#;
        let text =
            |info, component| Backups::parse(&read_info(info), component).unwrap().text(&TimeZone::UTC);
        insta::assert_snapshot!(text(INFO, None) + &text(empty, Some("timescaledb")), @"
        COMPLETED                  TYPE  DB SIZE   REPO SIZE  LABEL
        2026-12-20T09:31:43+00:00  full  22.4 MiB  2.6 MiB    20261220-093134F

        timescaledb
        There is no backup yet.
        ");
        let none = Backups { running: Some(40), ..Backups::parse(&read_info(empty), None).unwrap() };
        assert_eq!(none.text(&TimeZone::UTC), "A backup is running: 40 %.\nThere is no backup yet.\n");
    }

    #[test]
    fn unusable_backups_are_listed_separately() {
        let parse =
            |fields| Backups::parse(&read_info(&INFO.replace(r#""error":false"#, fields)), None).unwrap();
        let corrupt = parse(r#""annotation":{"spoiled":"yes"},"error":false"#);
        assert_eq!(corrupt.json()["unusable"][0]["defect"], "corrupt");
        assert_eq!((corrupt.rows, corrupt.damaged_label), (vec![], None));
        let damaged = parse(r#""error":true"#);
        assert_eq!(damaged.damaged_label.as_deref(), Some("20261220-093134F"));
        assert_eq!(damaged.json()["backups"], json!([]));
        insta::assert_snapshot!(damaged.text(&TimeZone::UTC), @"
        There is no usable backup.

        Restores do not use these backups:
        COMPLETED                  TYPE  DB SIZE   REPO SIZE  LABEL             DEFECT
        2026-12-20T09:31:43+00:00  full  22.4 MiB  2.6 MiB    20261220-093134F  damaged pages
        ");
    }

    #[test]
    fn an_unreadable_repository_reports_the_cause() {
        let with_status = |status| read_info(&INFO.replace(r#""code":0,"message":"ok""#, status));
        let cases = [
            (
                with_status(r#""code":99,"message":"[HostConnectError] refused""#),
                "[HostConnectError] refused",
            ),
            (with_status(r#""code":1"#), "the repository is empty; `hacluster apply` sets it up"),
            (read_info("\u{1}"), "the passphrase may be wrong"),
            (read_info(""), "the repository is unreachable"),
        ];
        for (text, error) in cases {
            assert_eq!(Backups::parse(&text, None).unwrap_err(), error);
        }
    }
}
