//! The probes of the built-in replicated services, and their typed results.
//!
//! `probes` lists them for one host, and `view` combines the results of all hosts. The engine uses only the
//! methods of those two modules. Decisions about a service's state are in `component`.

pub mod peers;
pub(crate) mod rest;
pub mod probes;
pub mod sql;
pub mod view;
pub mod docker;
pub mod etcd;
pub mod k3s;
pub mod patroni;
pub mod postgres;
