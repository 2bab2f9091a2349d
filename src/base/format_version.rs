//! The error for stored data that a later release wrote.
//!
//! Such data is refused and never treated as missing, because the next write would destroy it.

/// The hint that is shown with every [`NewerFormat`] error.
pub const UPGRADE_HINT: &str = "upgrade hacluster on this machine; nothing was changed";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{subject} has format {found}, but hacluster {program} reads only formats up to {supported}",
    program = env!("CARGO_PKG_VERSION")
)]
pub struct NewerFormat {
    /// The name or a description of the file that has the newer format.
    pub subject: String,
    pub found: u32,
    pub supported: u32,
}

impl NewerFormat {
    pub fn check(subject: impl std::fmt::Display, found: u32, supported: u32) -> Result<(), Self> {
        if found <= supported { Ok(()) } else { Err(Self { subject: subject.to_string(), found, supported }) }
    }
}

/// The version of a file that was written before its format had a version field.
pub const fn first() -> u32 {
    1
}
