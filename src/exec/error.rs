//! Errors that abort a run, as opposed to failures of individual steps.

use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problems;
use crate::facts::LockHolder;
use crate::plan::OutdatedSecrets;

/// The error for a host whose lock is held by another run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{host}: another hacluster run holds the lock ({holder}); it is released when that run ends, or 30 s after its machine becomes unreachable; check with `{HACLUSTER} lock status`"
)]
pub struct LockConflict {
    pub host: String,
    pub holder: LockHolder,
}

/// The failure of a script on a host.
#[derive(Debug, thiserror::Error)]
#[error("{host}: {cause}")]
pub struct HostError {
    pub host: String,
    pub cause: String,
}

/// The reason why a run was aborted.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    #[error(transparent)]
    Locked(Box<LockConflict>),
    /// The lock could not be acquired, for example because the host has become unreachable.
    #[error("{host}: cannot acquire the cluster lock: {why}")]
    NoLock { host: String, why: String },
    #[error("cannot write the journal: {0}")]
    Journal(#[from] std::io::Error),
    /// The hosts changed between planning and locking. Holds the id of an affected resource.
    #[error(
        "the nodes have changed since the plan was shown ({0}); nothing was changed, run `{HACLUSTER} apply` again"
    )]
    StalePlan(String),
    /// The hosts report more than one cluster.
    #[error("split brain: {0}; nothing was changed")]
    SplitBrain(String),
    /// The plan would overwrite files that hacluster does not manage.
    #[error("the plan would overwrite files that hacluster does not manage: {0}; nothing was changed")]
    UnmanagedFiles(String),
    /// Another run rotated and applied the secrets between planning and locking.
    #[error(transparent)]
    Outdated(#[from] OutdatedSecrets),
    #[error(transparent)]
    Problems(#[from] Problems),
}
