//! The reasons why a group does not allow a member to be disrupted.

use serde::Serialize;

/// The machine-readable category of a refusal. All groups use the same categories.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RefusalReason {
    /// Several disjoint clusters respond (split brain).
    #[serde(rename = "split_brain")]
    Split,
    /// No member returned the member list, so the votes cannot be counted.
    #[serde(rename = "members_unknown")]
    Uncounted,
    /// The group would lose its quorum.
    #[serde(rename = "quorum_at_risk")]
    Majority,
    /// The group is paused for manual maintenance.
    Paused,
    /// No other member can take over as leader.
    NoSuccessor,
    /// The group has no leader.
    NoLeader,
    /// The member does not replicate from its leader yet.
    #[serde(rename = "not_replicating")]
    Behind,
    /// Another member is unhealthy.
    #[serde(rename = "member_unhealthy")]
    Missing,
}

/// A refusal to disrupt a member, with a category for programs and a message for the user.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    pub reason: RefusalReason,
    pub message: String,
}

impl Refusal {
    pub fn new(reason: RefusalReason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into() }
    }
}
