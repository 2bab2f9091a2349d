//! The result of probing a single value on a host.

/// A probed value, which is present, absent or unreadable. A value that was not requested has no
/// entry in its map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact<T> {
    Absent,
    Present(T),
    /// The value was requested but could not be read, for example because of a timeout.
    Unreadable(String),
}

impl<T> Fact<T> {
    pub fn present(&self) -> Option<&T> {
        match self {
            Self::Present(value) => Some(value),
            _ => None,
        }
    }
}

/// Returns the fact for a requested value that is missing from the probe's output.
pub(crate) fn unanswered_fact<T>() -> Fact<T> {
    Fact::Unreadable("the probe ended before reporting this value".to_owned())
}
