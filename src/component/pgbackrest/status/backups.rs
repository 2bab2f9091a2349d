//! The output of `backup list`: the backups of each instance, and its recoverable ranges.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::{Value, json};

use crate::component::pgbackrest::catalog::{Catalog, is_corrupt};
use crate::component::pgbackrest::ranges::{Range, TimelineState, recoverable_ranges};
use crate::component::pgbackrest::target_time::format_time;
use crate::report::size::format_bytes;
use crate::report::table::format_table;

/// The command whose output [`Backups::parse`] reads.
pub(crate) const INFO_COMMAND: &str = "runuser -u postgres -- pgbackrest --output=json info";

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
    pub size: u64,
    /// The space that the backup takes in the repository, in bytes.
    pub kept: u64,
}

/// The usable backups of one instance, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Backups {
    /// The component that owns the instance, or `None` for the Patroni cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    #[serde(rename = "backups")]
    pub rows: Vec<Backup>,
    /// The progress of the running backup in percent, if one is running.
    pub running: Option<u64>,
    /// The recoverable ranges, or `None` if the WAL archive was not read.
    #[serde(skip)]
    ranges: Option<Vec<Range>>,
}

impl Backups {
    /// Parses the output of `pgbackrest --output=json info`, which exits successfully even if it
    /// reports an error. The cluster's backups come first.
    pub(crate) fn parse(text: &str, cluster: &str) -> Result<Vec<Self>, String> {
        let stanzas: Vec<Value> = serde_json::from_str(text)
            .map_err(|_| "pgBackRest cannot read the repository: check the passphrase".to_owned())?;
        let cluster_stanza = stanzas.iter().find(|stanza| stanza["name"] == cluster);
        let cluster_stanza =
            cluster_stanza.ok_or_else(|| format!("the repository has no stanza for {cluster} yet"))?;
        let component = |stanza: &&Value| {
            let name = stanza["name"].as_str()?.strip_prefix(cluster)?.strip_prefix('-')?;
            Some(Self::from_stanza(stanza, Some(name.to_owned())))
        };
        let others = stanzas.iter().filter_map(|stanza| component(&stanza));
        std::iter::once(Self::from_stanza(cluster_stanza, None)).chain(others).collect()
    }

    fn from_stanza(stanza: &Value, of: Option<String>) -> Result<Self, String> {
        // Status 2 means that the repository has no backup yet.
        if !matches!(stanza["status"]["code"].as_u64(), Some(0 | 2)) {
            let message =
                stanza["repo"][0]["status"]["message"].as_str().or(stanza["status"]["message"].as_str());
            return Err(message.unwrap_or("the repository cannot be read").to_owned());
        }
        let all = stanza["backup"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|entry| !is_corrupt(entry))
            .filter_map(parse_backup);
        let lock = &stanza["status"]["lock"]["backup"];
        let percent_done = || Some(lock["size-cplt"].as_u64()? * 100 / lock["size"].as_u64()?.max(1));
        let running = (lock["held"] == true).then(|| percent_done().unwrap_or_default());
        Ok(Self { of, rows: all.collect(), running, ranges: None })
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
        let mut text = self.of.as_ref().map(|of| format!("\n{of}\n")).unwrap_or_default();
        text.extend(self.running.map(|percent| format!("A backup is running: {percent} %.\n")));
        if self.rows.is_empty() {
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
        let rows: Vec<Vec<String>> = self.rows.iter().map(row).collect();
        text += &format_table(&["COMPLETED", "TYPE", "DB SIZE", "REPO SIZE", "LABEL"], &rows);
        text + &self.ranges.as_ref().map(|ranges| self.ranges_text(ranges, zone)).unwrap_or_default()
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
        let of = self.of.as_ref().map(|of| format!(" --component {of}")).unwrap_or_default();
        format!("\n{table}\n`hacluster restore TIME{of}` recovers to any time in these ranges.\n")
    }
}

fn parse_backup(entry: &Value) -> Option<Backup> {
    let completed = Timestamp::from_second(entry["timestamp"]["stop"].as_i64()?).ok()?;
    Some(Backup {
        label: entry["label"].as_str()?.to_owned(),
        kind: entry["type"].as_str()?.to_owned(),
        end: completed.strftime("%Y-%m-%dT%H:%M:%S+00").to_string(),
        completed,
        size: entry["info"]["size"].as_u64()?,
        kept: entry["info"]["repository"]["delta"].as_u64()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The output of pgBackRest 2.55, without the unused fields.
    const INFO: &str = r#"[{"backup":[{"error":false,"info":{"delta":23498752,"repository":{"delta":2831155},"size":23498752},"label":"20261220-093134F","timestamp":{"start":1797759094,"stop":1797759103},"type":"full"}],"name":"cold","repo":[{"key":1,"status":{"code":0,"message":"ok"}}],"status":{"code":0,"message":"ok"}}]"#;

    #[test]
    fn backups_are_listed_with_a_time_that_restore_accepts() {
        let other = r#"{"backup":[],"name":"cold-timescaledb","status":{"code":2}}"#;
        let both = format!("{},{other}]", INFO.trim_end_matches(']'));
        let backups = Backups::parse(&both, "cold").unwrap();
        let backups: String = backups.iter().map(|instance| instance.text(&TimeZone::UTC)).collect();
        insta::assert_snapshot!(backups, @"
        COMPLETED                  TYPE  DB SIZE   REPO SIZE  LABEL
        2026-12-20T09:31:43+00:00  full  22.4 MiB  2.6 MiB    20261220-093134F

        timescaledb
        There is no backup yet.
        ");
        let none = Backups { of: None, rows: Vec::new(), running: Some(40), ranges: None };
        assert_eq!(none.text(&TimeZone::UTC), "A backup is running: 40 %.\nThere is no backup yet.\n");
    }

    #[test]
    fn a_corrupt_backup_is_not_listed() {
        let corrupt = INFO.replace(r#""error":false"#, r#""annotation":{"spoiled":"yes"},"error":false"#);
        assert_eq!(Backups::parse(&corrupt, "cold").unwrap()[0].rows, []);
    }

    #[test]
    fn an_unreadable_repository_reports_the_cause() {
        let failed =
            INFO.replace(r#""code":0,"message":"ok""#, r#""code":99,"message":"[HostConnectError] refused""#);
        let cases = [
            (failed.as_str(), "cold", "[HostConnectError] refused"),
            (INFO, "warm", "the repository has no stanza for warm yet"),
            ("\u{1}", "cold", "pgBackRest cannot read the repository: check the passphrase"),
        ];
        for (text, cluster, error) in cases {
            assert_eq!(Backups::parse(text, cluster).unwrap_err(), error);
        }
    }
}
