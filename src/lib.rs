//! The implementation of `hacluster`, which turns one `cluster.toml` into a dependency graph of
//! idempotent steps and runs them over SSH.
//!
//! This library exists for the `hacluster` binary and its tests. It is not a public API, and any item
//! may change in any release. Call [`component::register`] before anything else.
//!
//! Each directory is a layer, and may use only those listed before it. `tests/architecture.rs` enforces
//! this.

#![cfg_attr(not(test), forbid(unsafe_code))]

pub mod base;
pub mod secrets;
pub mod inventory;
pub mod facts;
pub mod playbook;
pub mod plan;
pub mod transport;
pub mod exec;
pub mod report;
pub mod project;
pub mod workspace;
pub mod connection;
pub mod component;
pub mod pipeline;
pub mod health;
pub mod outage;
pub mod cmd;

// The test harness has no `main` of ours.
#[cfg(test)]
#[ctor::ctor(unsafe)]
fn register_components() {
    component::register();
}
