//! Positions in the WAL, and the names of WAL segments.

use std::fmt;
use std::str::FromStr;

/// A log sequence number: a byte position in the WAL.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lsn(pub u64);

impl FromStr for Lsn {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let half = |digits: &str| {
            let is_hex = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
            u32::from_str_radix(digits, 16).ok().filter(|_| is_hex).map(u64::from).ok_or(())
        };
        let (high, low) = text.split_once('/').ok_or(())?;
        Ok(Self(half(high)? << 32 | half(low)?))
    }
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:X}/{:X}", self.0 >> 32, self.0 & 0xFFFF_FFFF)
    }
}

/// A WAL segment. Its number counts segments from the beginning of the WAL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Segment {
    pub timeline: u32,
    pub number: u64,
}

/// The size of a cluster's WAL segments in bytes, which `initdb` fixes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
pub(crate) struct SegmentSize(u64);

impl SegmentSize {
    pub(crate) const DEFAULT: Self = Self(16 << 20);

    pub(crate) fn number(self, lsn: Lsn) -> u64 {
        lsn.0 / self.0
    }

    pub(crate) fn start(self, number: u64) -> Lsn {
        Lsn(number * self.0)
    }

    pub(crate) fn parse(self, name: &str) -> Option<Segment> {
        let part = |offset: usize| u32::from_str_radix(name.get(offset..offset + 8)?, 16).ok();
        let number = u64::from(part(8)?) * self.per_log() + u64::from(part(16)?);
        Some(Segment { timeline: part(0)?, number })
    }

    pub(crate) fn name(self, Segment { timeline, number }: Segment) -> String {
        format!("{timeline:08X}{:08X}{:08X}", number / self.per_log(), number % self.per_log())
    }

    fn per_log(self) -> u64 {
        (1 << 32) / self.0
    }
}
