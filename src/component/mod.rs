//! Owns what only one product needs, a room each. A file belongs to a floor of the engine
//! by its name (`tests/house.rs`). Most components need none: `playbooks/` is enough.

pub mod etcd;
pub(crate) mod hearsay;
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

pub use postgres::systems::Systems;

/// What a plan knows of restarts that its own changes will make necessary.
pub(crate) use patroni::restarts as foresight;
