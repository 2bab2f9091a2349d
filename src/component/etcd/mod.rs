//! Support for etcd: probes, quorum rules, membership and authentication.
//!
//! `facts::services::etcd` probes each member and combines the results into an `EtcdView`. `group` uses that view
//! to decide when a member may be disrupted, and `status` reports it. K3s reuses all three for its
//! embedded etcd.
//!
//! The resource kinds are `etcd_member` (bootstrap, join and removal of one member), `etcd_members`
//! (removal of members that left the inventory), `etcd_auth` and `etcd_password`. Their scripts
//! call etcd's JSON gateway through the shell functions in `api`.
//!
//! A member bootstraps a new cluster only if every planned member was probed and none has data. In
//! an existing cluster it joins as a learner and is then promoted. During a split brain,
//! `etcd_member` refuses to join and `etcd_members` refuses to remove members.

pub(crate) mod lint;
pub(crate) mod checks;
pub(crate) mod api;
pub mod auth;
pub(crate) mod group;
pub(crate) mod removal;
pub(crate) mod login;
pub mod member;
pub mod members;
pub mod password;
pub(crate) mod status;
