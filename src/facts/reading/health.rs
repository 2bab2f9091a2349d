//! The health of cluster members and its effect on quorum.

use serde::Serialize;

use crate::base::quorum::margin;

/// The health of a member. A member that was not observed is unknown, never unhealthy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(into = "Option<bool>")]
pub enum Health {
    Healthy,
    Unhealthy,
    #[default]
    Unknown,
}

impl From<Health> for Option<bool> {
    fn from(health: Health) -> Self {
        (health != Health::Unknown).then_some(health == Health::Healthy)
    }
}

impl Health {
    /// Returns the worse of two states. Unhealthy is worse than unknown, which is worse than
    /// healthy.
    #[must_use]
    pub fn worse(self, other: Self) -> Self {
        match (self, other) {
            (Self::Unhealthy, _) | (_, Self::Unhealthy) => Self::Unhealthy,
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
            _ => Self::Healthy,
        }
    }
}

/// The health of a member and the source of that information.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObservedHealth<'a> {
    pub health: Health,
    /// The peer that reported the health, if the member was not queried directly.
    pub reported_by: Option<&'a str>,
}

impl<'a> ObservedHealth<'a> {
    pub(crate) fn new(own: Option<bool>, peer_report: Option<(&'a String, bool)>) -> Self {
        let health = |is_healthy| if is_healthy { Health::Healthy } else { Health::Unhealthy };
        match (own, peer_report) {
            (Some(is_healthy), _) => Self { health: health(is_healthy), reported_by: None },
            (None, Some((peer, is_healthy))) => Self { health: health(is_healthy), reported_by: Some(peer) },
            (None, None) => Self::default(),
        }
    }
}

/// The numbers of voting members: in total, healthy, and of unknown health.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct VoteTally {
    pub total: usize,
    pub healthy: usize,
    pub unknown: usize,
}

impl VoteTally {
    /// Returns how many more votes can be lost before writes stop, counting unknown members as
    /// lost. The result is negative if the healthy members are not a quorum.
    pub fn margin(self) -> isize {
        margin(self.healthy, self.total)
    }

    /// Returns how many more votes can be lost before writes stop, assuming that all unknown
    /// members are healthy.
    pub fn best_case_margin(self) -> isize {
        self.margin() + self.unknown.cast_signed()
    }

    /// Formats the number of spare votes that remain after `lost` more votes are lost: `2`, or `at
    /// least 1` if some members are unknown.
    pub fn describe_margin(self, lost: isize) -> String {
        let (remaining, unknown) = (self.margin() - lost, self.unknown > 0);
        if unknown { format!("at least {remaining}") } else { remaining.to_string() }
    }
}
