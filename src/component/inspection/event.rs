//! An event on a node.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum EventKind {
    Alert,
    ArchiveFailed,
    Boot,
    CannotCommit,
    CannotCommitEnded,
    ClientsRefused,
    Cloned,
    CommitsVerified,
    Crash,
    DcsLost,
    DiskFull,
    EtcdAlarm,
    EtcdAlarmEnded,
    EtcdLeader,
    EtcdLeaderLost,
    EtcdStopped,
    Fenced,
    Following,
    Frozen,
    HandBack,
    IoError,
    JournalStart,
    NewTimeline,
    NotFenced,
    NotRunning,
    OomCounter,
    OomKill,
    PatroniStopped,
    PoolerPaused,
    PoolerRefused,
    PowerLoss,
    Promoted,
    PromotionDeclined,
    QuorumLost,
    Release,
    ReleaseFailed,
    Replacement,
    Rewind,
    Run,
    RunEnded,
    Shutdown,
    Streaming,
    Switchover,
    UnitFailed,
    VipHandover,
    WalKept,
    /// An event from the recorder of a later release.
    #[default]
    #[serde(other)]
    Other,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeEvent {
    pub time: f64,
    pub until: Option<f64>,
    /// The node, or an empty string for an event of the whole cluster.
    pub node: String,
    pub kind: EventKind,
    /// The unit, timeline, release or other object that the event concerns.
    pub subject: String,
    pub text: String,
    #[serde(skip_serializing)]
    pub wal: Option<KeptWal>,
}

/// The WAL that a node had and the primary lacked.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct KeptWal {
    pub transactions: usize,
    /// The times of the first and the last commit, on that node's clock.
    pub first: f64,
    pub last: f64,
    /// The number of transactions that changed each table.
    pub tables: BTreeMap<String, usize>,
    pub is_complete: bool,
    pub directory: String,
    pub segments: usize,
    pub kept_segments: usize,
}

impl NodeEvent {
    pub(crate) fn end(&self) -> f64 {
        self.until.unwrap_or(self.time)
    }

    pub(crate) fn overlaps(&self, from: f64, to: f64) -> bool {
        self.time <= to && self.end() >= from
    }

    /// Returns whether the event is of interest by itself, and not only as evidence.
    pub(crate) fn is_listed(&self) -> bool {
        use EventKind::{
            EtcdLeader, EtcdLeaderLost, EtcdStopped, Following, NewTimeline, RunEnded, Streaming,
        };
        !matches!(
            self.kind,
            EtcdLeader | EtcdLeaderLost | EtcdStopped | Following | NewTimeline | RunEnded | Streaming
        )
    }

    /// Returns the operator and the command of a run.
    pub(super) fn run(&self) -> Option<(&str, &str)> {
        let (operator, rest) =
            self.subject.split_once(", hacluster ").filter(|_| self.kind == EventKind::Run)?;
        Some((operator, rest.rsplit_once(", run ")?.0))
    }

    pub(super) fn describe(&self) -> String {
        let subject = &self.subject;
        if let Some((operator, command)) = self.run() {
            return format!("{operator} ran hacluster {command}");
        }
        match self.kind {
            EventKind::Alert => format!("the alert {subject} fired"),
            EventKind::EtcdAlarm => format!("etcd's alarm {subject} made a failover impossible"),
            EventKind::HandBack => format!("handed the primary role back to {subject}"),
            EventKind::CannotCommit => format!("could not commit: {subject}"),
            EventKind::Boot => "booted".to_owned(),
            EventKind::JournalStart => "the journal begins; earlier events are unknown".to_owned(),
            EventKind::PowerLoss => "the journal ends without a shutdown".to_owned(),
            EventKind::Shutdown => "shut down".to_owned(),
            EventKind::Promoted => format!("became the primary, on timeline {subject}"),
            EventKind::Release => format!("released {subject}"),
            EventKind::ReleaseFailed => format!("the release of {subject} failed"),
            _ => self.text.chars().take(300).collect(),
        }
    }
}
