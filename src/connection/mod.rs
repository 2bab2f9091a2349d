//! Connections from the control machine to the nodes of an inventory.
//!
//! `targets` builds the SSH targets and loads their keys. `connect` opens either read-only probers or writable
//! connections. If a node is unreachable, `source_location` attaches the inventory lines that were used
//! to connect to it. `unlocked_hosts` and `host_agent` run operations that are not part of a plan.
//! `checkout` locks the hosts for such operations, and compares the local files with the running cluster.

pub(crate) mod checkout;
pub(crate) mod connect;
pub(crate) mod host_agent;
pub(crate) mod inputs;
pub(crate) mod keys;
pub(crate) mod local_files;
pub(crate) mod no_host_error;
pub(crate) mod source_location;
pub(crate) mod ssh_config;
pub(crate) mod ssh_host;
pub(crate) mod targets;
pub(crate) mod unlisted_nodes;
pub(crate) mod unlocked_hosts;
pub(crate) mod sudo_password;
pub(crate) mod peer_probe;
