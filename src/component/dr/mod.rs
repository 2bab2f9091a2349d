//! Regions: several inventories whose PostgreSQL clusters replicate one database.
//!
//! One region is the primary, and the others are Patroni standby clusters. A region's role is stored in
//! its own etcd and not in its inventory, so `apply` cannot change the role. `operations` changes it for
//! `hacluster dr`, and a guard on the nodes (`patroni.region`) fences a primary region that
//! has been replaced.
//!
//! Every change from primary to standby passes through the fenced state, in which a region is read-only
//! and has no upstream. Patroni can rewind the data only after the region leaves that state, so the WAL
//! positions are compared first.

pub(crate) mod checks;
pub(crate) mod facts;
pub(crate) mod losses;
pub(crate) mod operations;
pub(crate) mod status;
