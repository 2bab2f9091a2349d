//! The health of cluster members and its effect on quorum.

use serde::Serialize;

use crate::quorum::margin;

/// The health of a member. A member that was not observed is unknown, never unhealthy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    Well,
    Broken,
    #[default]
    Unknown,
}

impl Health {
    /// Returns the worse of two states. Unhealthy is worse than unknown, which is worse than
    /// healthy.
    #[must_use]
    pub fn worse(self, other: Self) -> Self {
        match (self, other) {
            (Self::Broken, _) | (_, Self::Broken) => Self::Broken,
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
            _ => Self::Well,
        }
    }
}

/// The health of a member and the source of that information.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Known<'a> {
    pub health: Health,
    /// The peer that reported the health, if the member was not queried directly.
    pub by: Option<&'a str>,
}

impl<'a> Known<'a> {
    pub(crate) fn new(own: Option<bool>, other: Option<(&'a String, bool)>) -> Self {
        let health = |well| if well { Health::Well } else { Health::Broken };
        match (own, other) {
            (Some(well), _) => Self { health: health(well), by: None },
            (None, Some((by, well))) => Self { health: health(well), by: Some(by) },
            (None, None) => Self::default(),
        }
    }
}

/// The numbers of voting members: in total, healthy, and of unknown health.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    pub total: usize,
    pub well: usize,
    pub unknown: usize,
}

impl Tally {
    /// Returns how many more votes can be lost before writes stop, counting unknown members as
    /// lost. The result is negative if the healthy members are not a quorum.
    pub fn margin(self) -> isize {
        margin(self.well, self.total)
    }

    /// Returns the margin on the assumption that all unknown members are healthy.
    pub fn at_best(self) -> isize {
        self.margin() + self.unknown.cast_signed()
    }

    /// Formats the margin that remains after `lost` more votes are lost: `2`, or `at least 1` if
    /// some members are unknown.
    pub fn spare(self, lost: isize) -> String {
        let (least, unknown) = (self.margin() - lost, self.unknown > 0);
        if unknown { format!("at least {least}") } else { least.to_string() }
    }
}
