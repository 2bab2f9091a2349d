//! Inventory rules for Patroni: failover candidates, synchronous replication and timing.
//!
//! Patroni has no table of its own, so these rules read `[postgres]`. `component::registry::checks` lists them.

pub(crate) mod candidates;
pub(crate) mod fast_failover;
pub(crate) mod synchronous;
pub(crate) mod timing;
