//! Operations that commands perform on the members of a Patroni cluster, outside a plan.
//!
//! `discovery` reads the settings of an existing cluster for `init`. `existing_cluster` inspects and
//! stops its Patroni with the scripts in `adopt`. `members` stops and starts all members for a major
//! upgrade, and `drill` has the scripts that inject faults.
//! `standalone` adopts a server that has no Patroni.
//!
//! The calling command obtains the confirmation and, where one is needed, the cluster lock.

pub(crate) mod adopt;
pub(crate) mod discovery;
pub(crate) mod downtime;
pub(crate) mod drill;
pub(crate) mod existing_cluster;
pub(crate) mod members;
pub(crate) mod standalone;
