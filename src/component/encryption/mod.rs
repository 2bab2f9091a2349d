//! Encryption at rest. The playbook `encryption` manages the volume, and this module describes its dependency.

pub(crate) mod losses;

/// The name of the playbook and of its table.
pub(crate) const TABLE: &str = "encryption";
