//! Types for the dry run, verification and rollback of cluster-wide settings.
//!
//! Such settings are kept in a shared store and reach all members at once. Only the Patroni
//! configuration works this way.

use super::Script;

/// The dry run of a change, which runs on each host before the change is made anywhere.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangeDryRun {
    pub script: Script,
    /// Whether the change restarts members, in which case all of them must be available.
    pub needs_restart: bool,
}

/// The state of the members after a change was written to the cluster-wide store (etcd).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VerificationStatus {
    /// Every member runs with the change.
    Verified,
    /// All members that respond are healthy, but some have a pending restart or do not respond.
    Pending,
    /// A member is still starting or looking for its leader.
    Starting,
    /// A member fails to start.
    Failed,
}

/// A change that was written to the cluster-wide store (etcd), but is not yet verified because some
/// members have not been seen healthy with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnverifiedChange {
    /// A description of the previous settings, for display.
    pub previous_settings: String,
    pub status: VerificationStatus,
    /// The script that commits the change.
    pub commit: Script,
    /// The script that restores the previous settings.
    pub rollback: Script,
}

/// A change that members need in order to become healthy again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Repair {
    pub script: Script,
    /// Whether the members are still starting and may recover without the repair.
    pub can_wait: bool,
}
