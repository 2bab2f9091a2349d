//! Whether the current timeline of an instance can be restored up to its newest archived WAL.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::base::printed_command::HACLUSTER;
use crate::component::pgbackrest::catalog::Catalog;
use crate::component::pgbackrest::damage::Damage;
use crate::component::pgbackrest::instance::Instance;

/// The recovery agent's report on the backups and the WAL archive, as printed on the primary.
#[derive(Deserialize)]
struct Report {
    catalog: Value,
    system_id: String,
    timeline: u32,
    /// The first WAL segment that the primary has not archived yet.
    horizon: String,
    damage: Option<Damage>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The timeline can be restored from the backup with this label.
    Restorable(String),
    /// The first backup has not been taken yet. If it never is, the separate check of the backups'
    /// age reports the problem.
    NoBackupYet,
    /// The timeline cannot be restored. The text gives the cause and the remedy.
    NotRestorable(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Restorability {
    pub timeline: u32,
    pub verdict: Verdict,
    pub damage: Option<Damage>,
}

impl Restorability {
    /// Determines from a host's report whether the instance is restorable. Returns `None` for a
    /// host that printed no report, such as a replica.
    pub(crate) fn assess(instance: &Instance, report: &str) -> Option<Self> {
        let report: Report = serde_json::from_str(report).ok()?;
        let catalog = Catalog::parse(report.catalog).ok()?;
        let history = catalog.ancestry(report.timeline);
        let horizon = catalog.segment_size.parse(&report.horizon)?.number;
        let lacks = |cause: String| Verdict::NotRestorable(format!("{cause}; run `{HACLUSTER} backup now`"));
        let verdict = match catalog.backups_in(&history).next_back() {
            _ if catalog.system_id != report.system_id && catalog.version == instance.version.to_string() => {
                let restore = format!("{HACLUSTER} restore latest{}", instance.flag());
                Verdict::NotRestorable(format!(
                    "the backups belong to a different database system; `{restore}` restores it"
                ))
            }
            _ if catalog.backups.is_empty() && report.damage.is_some() => {
                Verdict::NotRestorable("every backup has damaged pages".to_owned())
            }
            _ if catalog.backups.is_empty() => Verdict::NoBackupYet,
            None => lacks("no backup belongs to the history of this timeline".to_owned()),
            Some(backup) => match catalog.first_missing(&history, backup) {
                missing if missing.number < horizon => {
                    lacks(format!("the archive lacks WAL segment {}", catalog.segment_size.name(missing)))
                }
                _ => Verdict::Restorable(backup.label.clone()),
            },
        };
        Some(Self { timeline: report.timeline, verdict, damage: report.damage })
    }

    pub(crate) fn json(&self, name: &str) -> Value {
        let backup = if let Verdict::Restorable(label) = &self.verdict { Some(label) } else { None };
        json!({ "name": name, "timeline": self.timeline, "restorable": backup.is_some(), "backup": backup })
    }
}
