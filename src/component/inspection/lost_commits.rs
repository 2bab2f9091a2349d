//! Determines whether a promotion lost commits, from the way in which the former primary rejoined.

use serde::Serialize;

use super::event::{EventKind, KeptWal, NodeEvent};
use super::timeline::Timeline;
use crate::report::text::pluralize;

#[derive(Debug, Serialize)]
pub(crate) struct LostCommits {
    /// The number of lost transactions, or `None` if it is unknown.
    pub transactions: Option<usize>,
    pub summary: String,
    pub wal: Option<KeptWal>,
}

impl LostCommits {
    pub(super) fn unknown(summary: impl Into<String>) -> Self {
        Self { transactions: None, summary: summary.into(), wal: None }
    }

    pub(super) fn after(timeline: &Timeline, promotion: &NodeEvent, former: Option<&str>) -> Self {
        let Some(former) = former else {
            return Self::unknown("unknown: the journals do not name the former primary");
        };
        if !timeline.is_reachable(former) {
            return Self::unknown(format!("not known yet: {former} is unreachable"));
        }
        let none = Self { transactions: Some(0), summary: "none".to_owned(), wal: None };
        let number = |event: &NodeEvent| event.subject.parse::<u32>().ok();
        let mut is_overwritten = !timeline.has_journal(former, promotion.time);
        for event in timeline.between(promotion.time, f64::MAX).filter(|event| event.node == former) {
            match (event.kind, &event.wal) {
                (_, Some(wal)) => {
                    return Self::from_wal(wal, timeline.was_synchronous(&promotion.node, promotion.time));
                }
                (EventKind::Rewind | EventKind::Cloned, _) => is_overwritten = true,
                // A server can follow a later timeline only if that timeline has all its WAL.
                (EventKind::Streaming | EventKind::Promoted, _) if number(event) >= number(promotion) => {
                    let summary = format!("unknown: the WAL of {former} was replaced before it was counted");
                    return if is_overwritten { Self::unknown(summary) } else { none };
                }
                _ => {}
            }
        }
        Self::unknown(format!("not known yet: {former} has not rejoined"))
    }

    fn from_wal(wal: &KeptWal, is_synchronous: bool) -> Self {
        let count = pluralize(wal.transactions, "transaction");
        let (transactions, summary) = match wal.transactions {
            _ if !wal.is_complete => (None, format!("at least {count}: part of the WAL was already deleted")),
            0 => (Some(0), "none".to_owned()),
            _ if is_synchronous => (
                Some(0),
                format!("none with synchronous_commit; discarded {count} that no standby had confirmed"),
            ),
            lost => (Some(lost), count),
        };
        Self { transactions, summary, wal: (wal.transactions > 0).then(|| wal.clone()) }
    }
}
