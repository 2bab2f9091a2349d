//! The output of `backup list`: the backups of each instance, and its recoverable ranges.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::{Value, json};

use crate::component::pgbackrest::catalog::{Catalog, is_corrupt};
use crate::component::pgbackrest::ranges::{Range, TimelineState, recoverable_ranges};
use crate::component::pgbackrest::target_time::format_time;
use crate::report::size::bytes;
use crate::report::table::aligned;

/// The command whose output [`Backups::parse`] reads.
pub(crate) const QUESTION: &str = "runuser -u postgres -- pgbackrest --output=json info";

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
    pub(crate) fn read(text: &str, cluster: &str) -> Result<Vec<Self>, String> {
        let stanzas: Vec<Value> = serde_json::from_str(text)
            .map_err(|_| "pgBackRest cannot read the repository: check the passphrase".to_owned())?;
        let own = stanzas.iter().find(|stanza| stanza["name"] == cluster);
        let own = own.ok_or_else(|| format!("the repository has no stanza for {cluster} yet"))?;
        let component = |stanza: &&Value| {
            let name = stanza["name"].as_str()?.strip_prefix(cluster)?.strip_prefix('-')?;
            Some(Self::of(stanza, Some(name.to_owned())))
        };
        let others = stanzas.iter().filter_map(|stanza| component(&stanza));
        std::iter::once(Self::of(own, None)).chain(others).collect()
    }

    fn of(own: &Value, of: Option<String>) -> Result<Self, String> {
        // Status 2 means that the repository has no backup yet.
        if !matches!(own["status"]["code"].as_u64(), Some(0 | 2)) {
            let said = own["repo"][0]["status"]["message"].as_str().or(own["status"]["message"].as_str());
            return Err(said.unwrap_or("the repository cannot be read").to_owned());
        }
        let all =
            own["backup"].as_array().into_iter().flatten().filter(|one| !is_corrupt(one)).filter_map(backup);
        let lock = &own["status"]["lock"]["backup"];
        let done = || Some(lock["size-cplt"].as_u64()? * 100 / lock["size"].as_u64()?.max(1));
        let running = (lock["held"] == true).then(|| done().unwrap_or_default());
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
        let row = |one: &Backup| {
            vec![
                format_time(one.completed, zone),
                one.kind.clone(),
                bytes(one.size),
                bytes(one.kept),
                one.label.clone(),
            ]
        };
        let rows: Vec<Vec<String>> = self.rows.iter().map(row).collect();
        text += &aligned(&["COMPLETED", "TYPE", "DB SIZE", "REPO SIZE", "LABEL"], &rows);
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
            aligned(&["TIMELINE", "FROM", "TO", "STATE"], &ranges.iter().map(row).collect::<Vec<_>>());
        let of = self.of.as_ref().map(|of| format!(" --of {of}")).unwrap_or_default();
        format!("\n{table}\n`hacluster restore TIME{of}` recovers to any time in these ranges.\n")
    }
}

fn backup(one: &Value) -> Option<Backup> {
    let completed = Timestamp::from_second(one["timestamp"]["stop"].as_i64()?).ok()?;
    Some(Backup {
        label: one["label"].as_str()?.to_owned(),
        kind: one["type"].as_str()?.to_owned(),
        end: completed.strftime("%Y-%m-%dT%H:%M:%S+00").to_string(),
        completed,
        size: one["info"]["size"].as_u64()?,
        kept: one["info"]["repository"]["delta"].as_u64()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The output of pgBackRest 2.55, without the unused fields.
    const INFO: &str = r#"[{"backup":[{"error":false,"info":{"delta":23498752,"repository":{"delta":2831155},"size":23498752},"label":"20261220-093134F","timestamp":{"start":1797759094,"stop":1797759103},"type":"full"}],"name":"cold","repo":[{"key":1,"status":{"code":0,"message":"ok"}}],"status":{"code":0,"message":"ok"}}]"#;

    #[test]
    fn backups_are_listed_with_the_time_that_restore_takes() {
        let other = r#"{"backup":[],"name":"cold-timescaledb","status":{"code":2}}"#;
        let both = format!("{},{other}]", INFO.trim_end_matches(']'));
        let backups = Backups::read(&both, "cold").unwrap();
        let backups: String = backups.iter().map(|one| one.text(&TimeZone::UTC)).collect();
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
    fn a_spoiled_one_does_not_count() {
        let spoiled = INFO.replace(r#""error":false"#, r#""annotation":{"spoiled":"yes"},"error":false"#);
        assert_eq!(Backups::read(&spoiled, "cold").unwrap()[0].rows, []);
    }

    #[test]
    fn a_repository_that_cannot_be_read_says_why() {
        let failed =
            INFO.replace(r#""code":0,"message":"ok""#, r#""code":99,"message":"[HostConnectError] refused""#);
        let cases = [
            (failed.as_str(), "cold", "[HostConnectError] refused"),
            (INFO, "warm", "the repository has no stanza for warm yet"),
            ("\u{1}", "cold", "pgBackRest cannot read the repository: check the passphrase"),
        ];
        for (text, cluster, why) in cases {
            assert_eq!(Backups::read(text, cluster).unwrap_err(), why);
        }
    }
}
