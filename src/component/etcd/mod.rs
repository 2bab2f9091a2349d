//! Owns etcd: its members as resources, and what they mean to each other. Must not know how a run goes.

pub mod facts;
pub(crate) mod api;
pub(crate) mod auth;
pub(crate) mod group;
pub(crate) mod leave;
pub(crate) mod login;
pub(crate) mod member;
pub(crate) mod members;
pub(crate) mod password;
pub(crate) mod status;
