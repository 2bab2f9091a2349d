//! Product-specific code, with one directory per product.
//!
//! Most components are defined entirely in `playbooks/` and need no code. A product has a directory
//! here if it needs its own inventory table (`config`), inventory rules (`checks`), probes (`facts`),
//! quorum rules (`group`), a linter (`lint`), resource kinds, a section in `status`, a failure analysis
//! for `explain faults` (`losses`), or work that a command performs outside a plan (`operations`).
//!
//! The engine never imports this module. It reaches the products through the lists in `registry`.
//!
//! A file's name determines the architectural layer to which it belongs, and therefore which
//! modules it may import. The architecture test enforces this.

pub(crate) mod alertmanager;
pub(crate) mod app;
pub mod cloudflare;
pub(crate) mod consul;
pub(crate) mod docker;
pub(crate) mod dr;
pub(crate) mod edge;
pub mod etcd;
pub(crate) mod haproxy;
pub(crate) mod host_agent;
pub mod metallb;
pub(crate) mod peer_probe;
pub mod ingress;
pub mod k3s;
pub(crate) mod keepalived;
pub mod nomad;
pub(crate) mod overlay;
pub mod patroni;
pub mod peers;
pub mod pgbackrest;
pub(crate) mod pgbouncer;
pub mod postgres;
pub mod proxmox;
pub(crate) mod redis;
mod rest;
pub(crate) mod sentinel;
pub(crate) mod service_parameters;
