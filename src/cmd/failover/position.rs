//! The amount of WAL that a PostgreSQL member has.

use std::fmt;

use crate::report::sanitize::sanitize_line;

/// The newest WAL on a member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct WalPosition {
    pub(super) timeline: u32,
    pub(super) lsn: u64,
    /// The time of the last commit that a running replica has replayed.
    pub(super) last_commit: Option<String>,
}

impl WalPosition {
    /// Parses the output of `print_position`. Returns `None` if the member has no data.
    pub(super) fn parse(output: &str) -> Option<Self> {
        let values = |label: &'static str| output.lines().filter_map(move |line| line.strip_prefix(label));
        let hex = |text: &str| u32::from_str_radix(text, 16).ok();
        let lsn = |text: &str| {
            let (high, low) = text.split_once('/')?;
            Some(u64::from(hex(high)?) << 32 | u64::from(hex(low)?))
        };
        Some(Self {
            timeline: values("timeline: ").filter_map(hex).max()?,
            lsn: values("lsn: ").filter_map(lsn).max()?,
            last_commit: values("commit: ").next().map(sanitize_line),
        })
    }

    /// Returns a key that sorts newer data last. A later timeline supersedes any position on an earlier one.
    pub(super) fn rank(&self) -> (u32, u64) {
        (self.timeline, self.lsn)
    }
}

impl fmt::Display for WalPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "timeline {}, WAL position {:X}/{:X}",
            self.timeline,
            self.lsn >> 32,
            self.lsn & 0xFFFF_FFFF
        )?;
        self.last_commit.iter().try_for_each(|time| write!(f, ", last replayed commit at {time}"))
    }
}
