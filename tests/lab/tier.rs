//! The tiers of the suite, and the amounts by which the soak tier differs from the full tier.

use std::env;

/// The kind of a run, or the runs to which a drill belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// The drill runs in CI, and in the full tier.
    Quick,
    /// The drill runs in the full tier, which runs every scenario once.
    Full,
    /// The drill runs in the full tier, and with more rounds or longer waits in the soak tier.
    Repeated,
    /// The drill only repeats another or measures time, so it runs only in the soak tier.
    Soak,
    /// The drill runs in the full tier if `HACLUSTER_LAB_ARTIFACTS` provides the required programs.
    Artifacts,
}

impl Tier {
    /// Returns the tier that `HACLUSTER_LAB` selects: `Quick`, `Full` or `Soak`.
    pub fn of_run() -> Self {
        match env::var("HACLUSTER_LAB").as_deref() {
            Ok("full") => Self::Full,
            Ok("soak") => Self::Soak,
            _ => Self::Quick,
        }
    }
}

/// Returns `soak` in the soak tier, and `usual` in the others.
pub fn unless_soaking<T>(usual: T, soak: T) -> T {
    if Tier::of_run() == Tier::Soak { soak } else { usual }
}
