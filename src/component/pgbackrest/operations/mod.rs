//! The steps of a restore, which the `restore` command combines.
//!
//! A `Session` holds the connections and the lock, and `members` has a recovery agent on each host.
//! `resolve` turns the target into a recovery plan, `placement` chooses the host that recovers, and
//! `switch` makes the recovered copy the live one.

pub(crate) mod listing;
pub(crate) mod members;
pub(crate) mod newest_backup;
pub(crate) mod placement;
pub(crate) mod recovery_agent;
pub(crate) mod resolve;
pub(crate) mod session;
pub(crate) mod switch;
pub(crate) mod repository;
