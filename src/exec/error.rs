//! Errors that abort a run, as opposed to failures of individual steps.

use crate::facts::Holder;
use crate::plan::Outdated;
use crate::problem::Problems;

/// The error for a host whose lock is held by another run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{host}: another hacluster run holds the lock ({holder}); it is free when that run ends, or 30 s after its machine vanished; `hacluster lock status` looks again"
)]
pub struct Busy {
    pub host: String,
    pub holder: Holder,
}

/// The reason why a run was aborted.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    #[error(transparent)]
    Locked(Box<Busy>),
    /// The lock could not be acquired, for example because the host has become unreachable.
    #[error("{host}: the lock could not be taken: {why}")]
    NoLock { host: String, why: String },
    #[error("{host}: its units could not be stopped: {why}")]
    NotRetired { host: String, why: String },
    #[error("the journal cannot be written: {0}")]
    Journal(#[from] std::io::Error),
    /// The hosts changed between planning and locking. Holds the id of an affected resource.
    #[error("the hosts moved since the plan was shown ({0}); nothing was done, run `hacluster apply` again")]
    Moved(String),
    /// The hosts report more than one cluster.
    #[error("the hosts are not one cluster: {0}; nothing was done")]
    Divided(String),
    /// Files that hacluster does not manage occupy paths that the plan would write.
    #[error("these are not hacluster's and are in the way: {0}; nothing was done")]
    Foreign(String),
    /// Another run rotated and applied the secrets between planning and locking.
    #[error(transparent)]
    Outdated(#[from] Outdated),
    #[error(transparent)]
    Problems(#[from] Problems),
}
