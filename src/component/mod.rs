//! Product-specific code, with one directory per product.
//!
//! Most components are defined entirely in `playbooks/` and need no code. A product has a directory
//! here if it needs its own probes (`facts`), quorum rules (`group`), resource kinds, a section in
//! `status`, or a failure analysis for `explain faults` (`losses`).
//!
//! The engine never imports this module. It reaches the products through the lists in `registry`.
//!
//! A file's name determines the architectural layer to which it belongs, and therefore which
//! modules it may import. The architecture test enforces this.

pub mod etcd;
pub(crate) mod peer_probe;
pub(crate) mod ingress;
pub mod k3s;
pub(crate) mod keepalived;
pub mod patroni;
pub mod peers;
pub mod pgbackrest;
pub mod postgres;
mod rest;
pub(crate) mod sentinel;
