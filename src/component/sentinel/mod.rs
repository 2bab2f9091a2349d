//! The status and the failure analysis of Redis Sentinel. Everything else about Sentinel is in
//! `playbooks/sentinel.toml`.

pub(crate) mod losses;
pub(crate) mod status;
