//! Owns Patroni: its configuration, its restarts, and who may take over. Must not know how a run goes.

pub mod facts;
pub(crate) mod adopt;
pub(crate) mod found;
pub(crate) mod config;
pub(crate) mod restart_sequence;
pub(crate) mod dotted;
pub(crate) mod drill;
pub(crate) mod group;
pub(crate) mod losses;
pub(crate) mod mount_guard;
pub(crate) mod rest;
pub(crate) mod restart;
pub(crate) mod restarts;
pub(crate) mod trial;
pub(crate) mod waiting;
pub(crate) mod way_back;
pub(crate) mod condition;
pub(crate) mod promotion_hook;
pub(crate) mod status;
mod synchronous;
