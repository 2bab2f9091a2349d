//! The basic types for observations of hosts and cluster members.
//!
//! A [`Fact`] is one probed value, which is present, absent or unreadable. [`Health`] is the state
//! of a member, [`ObservedHealth`] adds which peer reported that state, and a [`VoteTally`] counts
//! healthy members toward a quorum.
//!
//! Missing information is never treated as a negative result: a value that could not be read is not
//! absent, and a member that was not observed is not unhealthy.

mod split_brain;
mod exit_status;
mod fact;
mod health;

pub(crate) use exit_status::{
    CURL_TIMED_OUT, GETENT_STATUSES, LOOKUP_STATUSES, NOT_FOUND_STATUS, TIMED_OUT, is_timeout,
};
pub use fact::Fact;
pub(crate) use fact::unanswered_fact;
pub use health::{Health, ObservedHealth, VoteTally};
pub(crate) use split_brain::{HostsByClusterId, describe_split_brain};
