//! The contents of a pgBackRest stanza: backups, the tree of timelines, and the archived WAL.
//!
//! Every promotion starts a timeline. After a failover the new timeline continues its parent, and
//! holds the parent's last, incomplete segment. After a restore the new timeline forks earlier, and
//! the rest of the parent stays in the archive as a second history.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde_json::Value;

use super::archiver::Archiver;
use super::info::{BackupInfo, StanzaInfo};
use super::wal::{Lsn, Segment, SegmentSize};

/// The contents of a stanza, as the recovery agent on a host reports them.
#[derive(Deserialize)]
struct Listing {
    info: StanzaInfo,
    runs: Vec<ListedRun>,
    timelines: Vec<ListedTimeline>,
}

/// A run of consecutive WAL segments, and the time at which the last segment was archived.
#[derive(Deserialize)]
struct ListedRun {
    first: String,
    last: String,
    archived: i64,
}

#[derive(Deserialize)]
struct ListedTimeline {
    id: u32,
    history: String,
    began: Option<f64>,
}

/// A backup that is not known to be corrupt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BackupSet {
    pub label: String,
    pub timeline: u32,
    pub start: Lsn,
    pub stop: Lsn,
    /// The earliest time to which this backup can be recovered. pgBackRest rounds the backup's stop
    /// time down, so this time is one second later.
    pub usable_from: Timestamp,
    pub size: u64,
}

/// A timeline with its ancestors, oldest first, each with the LSN at which it begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct History(Vec<(u32, Lsn)>);

impl History {
    pub(crate) fn timeline(&self) -> u32 {
        self.0.last().map_or(1, |(timeline, _)| *timeline)
    }

    /// Returns the timeline on which this history's WAL at `lsn` was written.
    pub(crate) fn timeline_at(&self, lsn: Lsn) -> u32 {
        self.0.iter().rfind(|(_, begins)| *begins <= lsn).map_or(1, |(timeline, _)| *timeline)
    }

    pub(crate) fn contains(&self, backup: &BackupSet) -> bool {
        self.timeline_at(Lsn(backup.stop.0.saturating_sub(1))) == backup.timeline
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Catalog {
    /// The PostgreSQL major version and the system identifier of the newest data in the stanza.
    pub version: String,
    pub system_id: String,
    /// The backups of the newest database cluster in the stanza, oldest first.
    pub backups: Vec<BackupSet>,
    pub segment_size: SegmentSize,
    /// The archived history files, by timeline.
    pub history_files: BTreeMap<u32, String>,
    /// The parent of each timeline, and the LSN of the fork.
    forks: BTreeMap<u32, (u32, Lsn)>,
    began: BTreeMap<u32, Timestamp>,
    /// The first of the timelines that only a running server knows.
    first_unarchived: Option<u32>,
    /// Each archived WAL segment, with the archive time of the last segment in the same consecutive
    /// run.
    segments: BTreeMap<Segment, Timestamp>,
}

impl Catalog {
    pub(crate) fn parse(report: Value) -> Result<Self, String> {
        let listing: Listing = serde_json::from_value(report)
            .map_err(|error| format!("unexpected repository listing: {error}"))?;
        let database = listing.info.databases.last().ok_or("the stanza has no database")?;
        let listed = listing.info.backups.iter().filter(|backup| backup.database == database.id);
        let mut catalog = Self {
            version: database.version.clone(),
            system_id: database.system_id.clone(),
            backups: listed.filter_map(backup_set).collect(),
            segment_size: database.segment_size,
            history_files: BTreeMap::new(),
            forks: BTreeMap::new(),
            began: BTreeMap::new(),
            first_unarchived: None,
            segments: BTreeMap::new(),
        };
        for timeline in listing.timelines {
            catalog.add_timeline(timeline);
        }
        for run in &listing.runs {
            catalog.add_run(run).ok_or_else(|| format!("unexpected WAL segment {}", run.first))?;
        }
        Ok(catalog)
    }

    fn add_timeline(&mut self, ListedTimeline { id, history, began }: ListedTimeline) {
        let fork = |line: &str| {
            let mut columns = line.split_whitespace();
            Some((columns.next()?.parse::<u32>().ok()?, columns.next()?.parse::<Lsn>().ok()?))
        };
        let forks: Vec<(u32, Lsn)> = history.lines().filter_map(fork).collect();
        let children = forks.iter().skip(1).map(|(timeline, _)| *timeline).chain([id]);
        self.forks.extend(children.zip(forks.iter().copied()).filter(|(child, (parent, _))| parent < child));
        // The placeholder of a skipped timeline has no parent.
        let since_epoch = began
            .filter(|_| !forks.is_empty())
            .and_then(|seconds| SignedDuration::try_from_secs_f64(seconds).ok());
        self.began.extend(since_epoch.and_then(|time| Some((id, Timestamp::from_duration(time).ok()?))));
        self.history_files.insert(id, history);
    }

    /// Adds the timeline of a running server if the archive has not received it, so that an earlier
    /// timeline does not count as the current one.
    pub(crate) fn add_live_timeline(&mut self, server: &Archiver) {
        if server.system_id == self.system_id && server.timeline > self.current_timeline() {
            self.first_unarchived = Some(self.current_timeline() + 1);
            self.add_timeline(ListedTimeline {
                id: server.timeline,
                history: server.history.clone(),
                began: None,
            });
        }
    }

    fn add_run(&mut self, run: &ListedRun) -> Option<()> {
        let (first, last) = (self.segment_size.parse(&run.first)?, self.segment_size.parse(&run.last)?);
        let archived = Timestamp::from_second(run.archived).ok()?;
        let segments = (first.number..=last.number).map(|number| (Segment { number, ..first }, archived));
        self.segments.extend(segments);
        Some(())
    }

    pub(crate) fn timelines(&self) -> BTreeSet<u32> {
        let forked = self.forks.iter().flat_map(|(child, (parent, _))| [*child, *parent]);
        let archived = self.segments.keys().map(|segment| segment.timeline);
        forked.chain(archived).chain(self.backups.iter().map(|backup| backup.timeline)).collect()
    }

    /// Returns the newest timeline. A promotion always takes a number above all others.
    pub(crate) fn current_timeline(&self) -> u32 {
        self.timelines().last().copied().unwrap_or(1)
    }

    /// Returns the timelines in the order in which they were current, each with the time it began.
    pub(crate) fn succession(&self) -> Vec<(u32, Timestamp)> {
        let first_began = self.began.keys().next().copied().or(self.first_unarchived).unwrap_or(u32::MAX);
        let root = self.timelines().range(..first_began).next_back().map(|root| (*root, Timestamp::MIN));
        root.into_iter().chain(self.began.iter().map(|(timeline, began)| (*timeline, *began))).collect()
    }

    pub(crate) fn timeline_current_at(&self, time: Timestamp) -> u32 {
        self.succession().iter().rfind(|(_, began)| *began <= time).map_or(1, |(timeline, _)| *timeline)
    }

    /// Returns a timeline with its ancestors.
    pub(crate) fn ancestry(&self, timeline: u32) -> History {
        let parent = |timeline: &u32| self.forks.get(timeline).map(|(parent, _)| *parent);
        let begins = |timeline| (timeline, self.forks.get(&timeline).map_or_default(|(_, lsn)| *lsn));
        let mut line: Vec<(u32, Lsn)> = std::iter::successors(Some(timeline), parent).map(begins).collect();
        line.reverse();
        History(line)
    }

    /// Returns the history (chain of timelines) that holds all the WAL of a timeline, continued
    /// through later failovers.
    pub(crate) fn history_through(&self, timeline: u32) -> History {
        let continuation = |parent: &u32| {
            let end = self.last_archived(*parent).map(|(last, _)| self.segment_size.start(last.number + 1));
            let continues = |(fork_parent, fork_lsn): &(u32, Lsn)| {
                fork_parent == parent && end.is_none_or(|end| *fork_lsn >= end)
            };
            let children = self.forks.iter().filter(|(_, fork)| continues(fork));
            // A primary that failed right after its promotion leaves a branch without WAL.
            let is_used = |child: u32| {
                self.last_archived(child).is_some() || self.forks.values().any(|(parent, _)| *parent == child)
            };
            children.max_by_key(|(child, (_, at))| (is_used(**child), *at, **child)).map(|(child, _)| *child)
        };
        self.ancestry(std::iter::successors(Some(timeline), continuation).last().unwrap_or(timeline))
    }

    /// Returns every history (chain of timelines) that has a backup, starting with the current
    /// history.
    pub(crate) fn histories(&self) -> Vec<History> {
        let ends: BTreeSet<u32> =
            self.timelines().iter().map(|start| self.history_through(*start).timeline()).collect();
        let all = ends.into_iter().rev().map(|timeline| self.ancestry(timeline));
        all.filter(|history| self.backups_in(history).next().is_some()).collect()
    }

    pub(crate) fn backups_in(&self, history: &History) -> impl DoubleEndedIterator<Item = &BackupSet> {
        self.backups.iter().filter(|backup| history.contains(backup))
    }

    /// Returns the WAL segment with the given number that recovery reads when it follows `history`.
    pub(crate) fn segment_in(&self, history: &History, number: u64) -> Segment {
        let last_byte = Lsn(self.segment_size.start(number + 1).0 - 1);
        Segment { timeline: history.timeline_at(last_byte), number }
    }

    /// Returns the archived WAL segments of a history (chain of timelines), in order.
    pub(crate) fn segments_in(&self, history: &History) -> impl DoubleEndedIterator<Item = Segment> {
        self.segments.keys().copied().filter(|segment| self.segment_in(history, segment.number) == *segment)
    }

    /// Returns the first segment that the archive lacks when WAL is replayed from a backup.
    pub(crate) fn first_missing(&self, history: &History, backup: &BackupSet) -> Segment {
        let mut segment = self.segment_in(history, self.segment_size.number(backup.start));
        while self.segments.contains_key(&segment) {
            segment = self.segment_in(history, segment.number + 1);
        }
        segment
    }

    /// Returns the first WAL segment that is missing after `backup`, if it is a real gap. A missing
    /// segment is a gap if the backup itself needs it or if later segments exist.
    pub(crate) fn gap_after(&self, history: &History, backup: &BackupSet) -> Option<Segment> {
        let missing = self.first_missing(history, backup);
        let is_needed = missing.number <= self.segment_size.number(Lsn(backup.stop.0.saturating_sub(1)));
        let has_later =
            self.segments_in(history).next_back().is_some_and(|last| last.number > missing.number);
        (is_needed || has_later).then_some(missing)
    }

    /// Returns when a segment was archived. The time is exact only for the last segment of a
    /// consecutive run.
    pub(crate) fn archived_at(&self, segment: Segment) -> Option<Timestamp> {
        self.segments.get(&segment).copied()
    }

    fn last_archived(&self, timeline: u32) -> Option<(&Segment, &Timestamp)> {
        self.segments
            .range(Segment { timeline, number: 0 }..=Segment { timeline, number: u64::MAX })
            .next_back()
    }
}

fn start_of(backup: &BackupInfo) -> Option<(Lsn, &str)> {
    Some((backup.start_lsn.as_ref()?.parse().ok()?, backup.first_wal.as_ref()?))
}

fn backup_set(backup: &BackupInfo) -> Option<BackupSet> {
    let (start, segment) = start_of(backup).filter(|_| backup.is_usable)?;
    Some(BackupSet {
        label: backup.label.clone(),
        timeline: SegmentSize::DEFAULT.parse(segment)?.timeline,
        start,
        stop: backup.stop_lsn.as_ref()?.parse().ok()?,
        usable_from: Timestamp::from_second(backup.completed + 1).ok()?,
        size: backup.size,
    })
}
