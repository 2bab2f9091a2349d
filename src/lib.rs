//! The implementation of `hacluster`, which turns one `cluster.toml` into a dependency graph of
//! idempotent steps and runs them over SSH.
//!
//! This library exists for the `hacluster` binary and its tests. It is not a public API, and any item
//! may change in any release.
//!
//! The modules are listed in layer order: each may use only those listed before it, which
//! `tests/architecture.rs` enforces. The exceptions are `component`, which has one directory per product,
//! and `registry`, which lists the products. Their files belong to the layers of other modules.

pub mod plain_file;
pub mod format_version;
pub mod replace;
pub mod shared;
pub mod shell;
pub mod sql;
pub mod escape;
pub mod postgres_settings;
pub mod wildcard;
pub mod duration;
pub mod quorum;
pub mod secret;
pub mod scram;
pub mod derived_secret;
pub mod redact;
pub mod age;
pub mod span;
pub mod builtin;
pub mod problem;
pub mod alias;
pub mod origin;
pub mod pki;
pub mod secrets;
pub mod inventory;
pub mod reading;
pub mod facts;
pub mod release;
pub mod lint;
pub mod resource;
pub mod render;
pub mod group;
pub mod playbook;
pub mod expand;
pub mod graph;
pub mod ledger;
pub mod renames;
pub mod prune;
pub mod plan;
pub mod transport;
pub mod exec;
pub mod report;
pub mod error;
pub mod sandbox;
pub mod cli;
pub mod workspace;
pub mod connection;
pub mod preflight;
pub mod pipeline;
pub mod cmd;

pub mod component;
pub mod registry;
