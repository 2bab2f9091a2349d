//! Turns the user's restore target into a recovery plan, reading the repository through an agent.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};
use serde_json::json;

use super::recovery_agent::read_catalog;
use super::session::Session;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::component::pgbackrest::{
    Catalog, History, Lsn, RecoveryPlan, RecoveryStop, Target, Unresolvable, cluster_zone, format_time,
};
use crate::connection::host_agent::HostAgent;
use crate::exec::{Event, EventSink as _};
use crate::inventory::Inventory;
use crate::report::Reporter;
use crate::report::error::{Failure, Reason};

/// The number of segments that one search request downloads.
const BATCH: usize = 8;

impl From<Unresolvable> for Failure {
    fn from(Unresolvable { message, hint }: Unresolvable) -> Self {
        Self::new(Reason::Usage, message).hint(hint).hint("nothing was changed")
    }
}

/// The restore target, validated as far as possible without contacting a host.
pub(crate) struct Request<'a> {
    target: &'a Target,
    /// The point in time to recover to, if the target is a time.
    time: Option<Timestamp>,
    timeline: Option<u32>,
    pub zone: TimeZone,
    /// Whether the primary archives its current WAL first.
    archives_wal: bool,
    /// Whether the recovery runs in a temporary instance, which can have another major version than the cluster.
    is_temporary: bool,
}

pub(crate) struct Resolved {
    pub catalog: Catalog,
    pub plan: RecoveryPlan,
    /// The target, formatted as a command-line argument of `restore`.
    pub argument: String,
    /// The target as described to the user.
    pub description: String,
    pub warnings: Vec<String>,
    /// Whether the target is older than the last major upgrade.
    pub is_before_upgrade: bool,
}

impl<'a> Request<'a> {
    pub(crate) fn new(
        inventory: &Inventory,
        target: &'a Target,
        timeline: Option<u32>,
    ) -> Result<Self, Failure> {
        let (usage, now) = (|message| Failure::new(Reason::Usage, message), Timestamp::now());
        let zone = cluster_zone(inventory.cluster.timezone.as_deref());
        let Target::Time(written) = target else {
            let zone = zone.unwrap_or(TimeZone::UTC);
            return Ok(Self { target, time: None, timeline, zone, archives_wal: true, is_temporary: false });
        };
        let zone = zone.map_err(usage)?;
        let time = written.resolve(&zone, now.round(jiff::Unit::Second).unwrap_or(now)).map_err(usage)?;
        if time > now + 1.minute() {
            let message = format!("the recovery target {} is in the future", format_time(time, &zone));
            return Err(
                usage(message).hint("check the time zone; `latest` restores everything that is archived")
            );
        }
        Ok(Self { target, time: Some(time), timeline, zone, archives_wal: true, is_temporary: false })
    }

    pub(crate) fn for_temporary_instance(self) -> Self {
        Self { is_temporary: true, ..self }
    }

    /// Leaves the cluster and its repository unchanged, so the newest commits may be missing.
    pub(crate) fn without_archiving(self) -> Self {
        Self { archives_wal: false, ..self }
    }

    pub(crate) async fn resolve(&self, session: &mut Session<'_>) -> Result<Resolved, Failure> {
        let primary = session.members.states.iter().position(|state| state.is_primary);
        let agent = &mut session.members.agents[primary.unwrap_or(0)];
        let must_archive =
            primary.is_some() && self.archives_wal && session.instance.repository_time.is_none();
        let is_archived =
            !must_archive || agent.call("archive_current_wal", json!({})).await.unwrap_or(false);
        let label = if let Target::Backup(label) = self.target { Some(label) } else { None };
        let choice = json!({ "time": self.time.map(Timestamp::as_second), "label": label });
        let is_before_upgrade = agent.call("select_database", choice.clone()).await;
        let is_before_upgrade: bool =
            is_before_upgrade.map_err(|failure| failure.hint("nothing was changed"))?;
        let catalog = read_catalog(agent, self.time.unwrap_or(Timestamp::MAX)).await;
        let catalog = catalog.map_err(|failure| failure.hint("nothing was changed"))?;
        if !(is_before_upgrade && self.is_temporary) {
            check_restorable(&catalog, session.instance.version)?;
        }
        let reporter = Reporter::for_read_only(session.ui);
        let mut search = Search { agent, catalog: &catalog, reporter: &reporter, found: BTreeMap::new() };
        let mut plan = self.plan(&mut search).await?;
        let mut warnings = Vec::new();
        if !is_archived && plan.timeline == catalog.current_timeline() {
            plan.end_of_archive = None;
            warnings.push(
                "the primary cannot archive its WAL, so its newest commits cannot be restored".to_owned(),
            );
        }
        if let Some(segment) = &plan.gap {
            warnings.push(format!(
                "the archive lacks WAL segment {segment}; recovery fails if the target is later than that segment"
            ));
        }
        let (argument, description) = self.describe(&plan);
        if is_before_upgrade {
            for agent in &mut session.members.agents {
                agent.call::<bool>("select_database", choice.clone()).await?;
            }
        }
        Ok(Resolved { catalog, plan, argument, description, warnings, is_before_upgrade })
    }

    async fn plan(&self, search: &mut Search<'_>) -> Result<RecoveryPlan, Failure> {
        let catalog = search.catalog;
        let chosen = self.timeline.map(|timeline| chosen_history(catalog, timeline)).transpose()?;
        let histories = chosen.clone().map_or_else(|| catalog.histories(), |history| vec![history]);
        let (subject, found) = match self.target {
            Target::Time(_) => {
                let time = self.time.unwrap_or_default();
                return Ok(RecoveryPlan::to_time(catalog, time, chosen.as_ref(), &self.zone)?);
            }
            Target::Backup(label) => return Ok(RecoveryPlan::to_backup(catalog, label)?),
            Target::Latest => {
                let history = chosen.unwrap_or_else(|| catalog.ancestry(catalog.current_timeline()));
                return search.plan_latest(&history).await;
            }
            Target::Lsn(lsn) => {
                let number = catalog.segment_size.number(*lsn);
                let has =
                    |history: &&History| catalog.archived_at(catalog.segment_in(history, number)).is_some();
                (format!("LSN {lsn}"), histories.iter().filter(has).map(|history| (history, *lsn)).collect())
            }
            Target::Xid(xid) => {
                (format!("transaction {xid}"), search.in_each(&histories, "xid", &xid.to_string()).await?)
            }
            Target::Name(name) => {
                (format!("restore point {name:?}"), search.in_each(&histories, "name", name).await?)
            }
        };
        Ok(RecoveryPlan::to_unique(catalog, &subject, found, &self.zone)?)
    }

    fn describe(&self, plan: &RecoveryPlan) -> (String, String) {
        let at = if let RecoveryStop::Lsn(lsn) = plan.stop { format!("LSN {lsn}") } else { String::new() };
        let (argument, description) = match (self.target, plan.stop) {
            (_, RecoveryStop::Time(time)) => {
                let local = format_time(time, &self.zone);
                let utc = time.strftime(" (%F %T%.f UTC)").to_string();
                (local.clone(), if local.ends_with("+00:00") { local } else { local + &utc })
            }
            (Target::Backup(label), _) => (label.clone(), format!("the end of backup {label}")),
            (Target::Lsn(lsn), _) => (lsn.to_string(), at),
            (Target::Xid(xid), _) => (format!("xid:{xid}"), format!("the end of transaction {xid} ({at})")),
            (Target::Name(name), _) => (quote(name), format!("restore point {name:?} ({at})")),
            _ => ("latest".to_owned(), format!("the end of the WAL archive ({at})")),
        };
        (argument + &self.timeline.map_or_default(|timeline| format!(" --timeline {timeline}")), description)
    }
}

fn check_restorable(catalog: &Catalog, version: u64) -> Result<(), Unresolvable> {
    if catalog.version != version.to_string() {
        return Err(Unresolvable {
            message: format!(
                "the backups are from PostgreSQL {}, but the inventory has {version}",
                catalog.version
            ),
            hint: format!("set version = {} in the inventory", catalog.version),
        });
    }
    if catalog.backups.is_empty() {
        return Err(Unresolvable::new(format!(
            "the repository has no usable backup of PostgreSQL {version}"
        )));
    }
    Ok(())
}

fn chosen_history(catalog: &Catalog, timeline: u32) -> Result<History, Unresolvable> {
    let is_known = catalog.timelines().contains(&timeline);
    let unknown = || Unresolvable::new(format!("timeline {timeline} is not in the WAL archive"));
    is_known.then(|| catalog.history_through(timeline)).ok_or_else(unknown)
}

/// A search for one kind of record in the archived WAL.
struct Search<'a> {
    agent: &'a mut HostAgent,
    catalog: &'a Catalog,
    reporter: &'a Reporter,
    /// The search results for each batch of WAL segments. Histories share their older WAL, so this
    /// cache avoids reading a batch twice.
    found: BTreeMap<Vec<String>, Vec<Lsn>>,
}

impl Search<'_> {
    /// Returns the newest matching WAL record in each history (chain of timelines) that contains a
    /// match.
    async fn in_each<'h>(
        &mut self,
        histories: &'h [History],
        kind: &str,
        value: &str,
    ) -> Result<Vec<(&'h History, Lsn)>, Failure> {
        let (host, mut found) = (self.agent.host.clone(), Vec::new());
        self.reporter.event(Event::BatchStarted { host, steps: vec!["search the WAL".to_owned()] });
        for history in histories {
            found.extend(self.newest(history, kind, value).await?.map(|lsn| (history, lsn)));
        }
        Ok(found)
    }

    async fn newest(&mut self, history: &History, kind: &str, value: &str) -> Result<Option<Lsn>, Failure> {
        let numbers: Vec<u64> = self.catalog.segments_in(history).map(|segment| segment.number).collect();
        for run in numbers.chunk_by(|one, next| one + 1 == *next).rev() {
            for start in (0..run.len()).step_by(BATCH).rev() {
                // Read one extra segment, because a WAL record can continue into the next segment.
                let batch = &run[start..run.len().min(start + BATCH + 1)];
                if let Some(lsn) = self.read(history, batch, kind, value).await?.last() {
                    return Ok(Some(*lsn));
                }
            }
        }
        Ok(None)
    }

    /// Plans recovery to the last WAL record of `history`.
    async fn plan_latest(&mut self, history: &History) -> Result<RecoveryPlan, Failure> {
        let (catalog, timeline) = (self.catalog, history.timeline());
        let backup = catalog.backups_in(history).next_back();
        let backup = backup.ok_or_else(|| Unresolvable::new(format!("timeline {timeline} has no backup")))?;
        let (first, missing) =
            (catalog.segment_size.number(backup.start), catalog.first_missing(history, backup));
        let mut last = None;
        for from in (first..missing.number).rev() {
            let numbers: Vec<u64> = (from..missing.number).collect();
            last = self.read(history, &numbers, "last", "").await?.pop();
            if last.is_some() {
                break;
            }
        }
        match (last.filter(|lsn| *lsn >= backup.stop), catalog.gap_after(history, backup)) {
            (Some(lsn), None) => Ok(RecoveryPlan::to_lsn(catalog, history, lsn)?),
            (None, None) => Ok(RecoveryPlan::to_backup(catalog, &backup.label)?),
            (last, Some(gap)) => {
                let name = catalog.segment_size.name(gap);
                let mut error = Unresolvable::new(format!(
                    "cannot restore to the end of the WAL archive: segment {name} is missing"
                ));
                if let Some(lsn) = last {
                    error.hint = format!(
                        "to restore all data up to the missing WAL segment, run `{HACLUSTER} restore` with the target {lsn} --timeline {timeline}"
                    );
                }
                Err(error.into())
            }
        }
    }

    async fn read(
        &mut self,
        history: &History,
        numbers: &[u64],
        kind: &str,
        value: &str,
    ) -> Result<Vec<Lsn>, Failure> {
        let name = |number: &u64| self.catalog.segment_size.name(self.catalog.segment_in(history, *number));
        let segments: Vec<String> = numbers.iter().map(name).collect();
        if let Some(known) = self.found.get(&segments) {
            return Ok(known.clone());
        }
        self.reporter.event(Event::Progress { host: self.agent.host.clone(), what: segments[0].clone() });
        let fields = json!({ "segments": segments, "kind": kind, "value": value });
        let lsns: Vec<String> = self.agent.call("find_records", fields).await?;
        let lsns: Vec<Lsn> = lsns.iter().filter_map(|lsn| lsn.parse().ok()).collect();
        self.found.insert(segments, lsns.clone());
        Ok(lsns)
    }
}
