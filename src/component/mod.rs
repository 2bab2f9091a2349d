//! Product-specific code, with one directory per product.
//!
//! Most components are defined entirely in `playbooks/` and need no code. A product has a directory
//! here if it needs inventory rules (`checks`), quorum rules (`group`), a linter (`lint`), resource kinds,
//! a part in a plan (`plan_checks`), a section in `status`, a failure analysis for `explain faults` (`losses`), or work that a command
//! performs outside a plan (`operations`).
//!
//! The engine never imports this module. It defines interfaces, and [`register`] passes it the
//! implementations. Typed inventory tables are in `inventory::product`, and the probes of the replicated
//! services in `facts::services`.

pub(crate) mod alertmanager;
pub(crate) mod app;
pub(crate) mod branch;
pub(crate) mod compose;
pub(crate) mod consul;
pub(crate) mod docker;
pub(crate) mod dr;
pub(crate) mod edge;
pub(crate) mod encryption;
pub mod etcd;
pub(crate) mod geodns;
pub(crate) mod haproxy;
pub mod metallb;
pub mod ingress;
pub(crate) mod inspection;
pub mod k3s;
pub(crate) mod kamal;
pub(crate) mod keepalived;
pub mod nomad;
pub(crate) mod overlay;
pub mod patroni;
pub mod pgbackrest;
pub(crate) mod pgbouncer;
pub mod postgres;
pub mod proxmox;
pub(crate) mod redis;
pub(crate) mod sentinel;
pub(crate) mod service_parameters;
pub(crate) mod node_loss_impact;
pub(crate) mod plan_checks;
pub(crate) mod registry;

pub use registry::register;
