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
        let safety = Safety::of(timeline, promotion);
        let not_known = |summary: String| match safety {
            Safety::Verified => Self::none("none with synchronous_commit"),
            _ => Self::unknown(summary),
        };
        if !timeline.is_reachable(former) {
            return not_known(format!("not known yet: {former} is unreachable"));
        }
        let number = |event: &NodeEvent| event.subject.parse::<u32>().ok();
        let mut is_overwritten = !timeline.has_journal(former, promotion.time);
        for event in timeline.between(promotion.time, f64::MAX).filter(|event| event.node == former) {
            match (event.kind, &event.wal) {
                (_, Some(wal)) => {
                    return Self::from_wal(wal, safety, rewound_standby(timeline, promotion, former));
                }
                (EventKind::Rewind | EventKind::Cloned, _) => is_overwritten = true,
                // A server can follow a later timeline only if that timeline has all its WAL.
                (EventKind::Streaming | EventKind::Promoted, _) if number(event) >= number(promotion) => {
                    let summary = format!("unknown: the WAL of {former} was replaced before it was counted");
                    return if is_overwritten { not_known(summary) } else { Self::none("none") };
                }
                _ => {}
            }
        }
        not_known(format!("not known yet: {former} has not rejoined"))
    }

    fn none(summary: &str) -> Self {
        Self { transactions: Some(0), summary: summary.to_owned(), wal: None }
    }

    /// `standby` is a standby that discarded commits too, with their number.
    fn from_wal(wal: &KeptWal, safety: Safety, standby: Option<(&str, usize)>) -> Self {
        let count = pluralize(wal.transactions, "transaction");
        let (transactions, summary) = match (wal.transactions, safety, standby) {
            (1.., Safety::Verified | Safety::PriorityStandby, _) => (
                Some(0),
                format!("none with synchronous_commit; discarded {count} that no client had seen succeed"),
            ),
            _ if !wal.is_complete => (None, format!("at least {count}: part of the WAL was already deleted")),
            (0, ..) => (Some(0), "none".to_owned()),
            (_, Safety::Unverified, Some((node, lost))) => (
                Some(lost),
                format!("{} that {node} had confirmed, of {count} discarded", pluralize(lost, "transaction")),
            ),
            (_, Safety::Unverified, None) => {
                (None, format!("unknown: discarded {count}, which clients may have seen succeed"))
            }
            (lost, ..) => (Some(lost), count),
        };
        Self { transactions, summary, wal: (wal.transactions > 0).then(|| wal.clone()) }
    }
}

/// The evidence that a new primary had the acknowledged commits.
#[derive(Debug, Clone, Copy)]
enum Safety {
    /// Its promotion compared the WAL of enough members.
    Verified,
    /// Every commit waited for this member.
    PriorityStandby,
    /// Commits waited for any of several members, and no comparison is recorded.
    Unverified,
    Asynchronous,
}

impl Safety {
    fn of(timeline: &Timeline, promotion: &NodeEvent) -> Self {
        let earlier =
            timeline.between(f64::MIN, promotion.time).filter(|event| !std::ptr::eq(*event, promotion));
        let mut attempts = earlier.filter(|event| {
            matches!(
                event.kind,
                EventKind::CommitsVerified | EventKind::PromotionDeclined | EventKind::Promoted
            )
        });
        let names = timeline.standby_names_before(promotion.time);
        match attempts.next_back() {
            Some(last) if last.kind == EventKind::CommitsVerified && last.node == promotion.node => {
                Self::Verified
            }
            _ if names.starts_with("ANY ") => Self::Unverified,
            _ if names.split([' ', ',', '(', ')', '"']).any(|name| name == promotion.node) => {
                Self::PriorityStandby
            }
            _ => Self::Asynchronous,
        }
    }
}

/// Returns the standby that discarded the most commits before the next promotion, and their number.
fn rewound_standby<'a>(
    timeline: &'a Timeline,
    promotion: &NodeEvent,
    former: &str,
) -> Option<(&'a str, usize)> {
    let later = timeline.events.iter().filter(|event| event.time > promotion.time);
    later
        .take_while(|event| event.kind != EventKind::Promoted)
        .filter(|event| event.node != former)
        .filter_map(|event| Some((event.node.as_str(), event.wal.as_ref()?.transactions)))
        .filter(|(_, count)| *count > 0)
        .max_by_key(|(_, count)| *count)
}
