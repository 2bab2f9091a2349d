//! Checks that run before any node is changed.
//!
//! Each check compares the plan or the inventory with the facts of the nodes. `probe` collects the
//! additional facts that the checks need, and only from nodes on which the plan installs or starts
//! something. A check reports problems and never changes a node.

pub(crate) mod address_conflicts;
pub(crate) mod apt_dry_run;
pub(crate) mod checks;
pub(crate) mod data_dirs;
pub(crate) mod interfaces;
pub(crate) mod port_conflicts;
pub(crate) mod probe;
pub(crate) mod public_addresses;
pub(crate) mod sysctl_overrides;
