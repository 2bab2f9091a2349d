//! Product-specific code, with one directory per product.
//!
//! Most components are defined entirely in `playbooks/` and need no code. A product has a directory
//! here if it needs its own probes (`facts`), quorum rules (`group`), resource kinds, a section in
//! `status`, or a failure analysis for `explain faults` (`losses`).
//!
//! The engine reaches the products through a few registries: `services` lists the probes of one
//! host, `services_view` combines the results of all hosts, and `sections` lists the contributions
//! to reports.
//!
//! A file's name determines the architectural layer to which it belongs, and therefore which
//! modules it may import. The architecture test enforces this.

pub mod etcd;
pub(crate) mod peer_probe;
pub(crate) mod ingress;
pub mod k3s;
mod keepalived;
pub mod patroni;
pub mod peers;
pub mod pgbackrest;
pub mod postgres;
mod rest;
pub(crate) mod sections;
pub(crate) mod sentinel;
pub mod services;
pub mod services_view;

pub use postgres::systems::SystemCompatibility;

/// Predicts the restarts that a plan's own changes will require.
pub(crate) use patroni::restarts as foresight;
