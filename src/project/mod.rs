//! The user's files beside the inventory, and the options that locate them.
//!
//! Each module reads or writes one kind of file. `workspace` combines them.

pub(crate) mod build;
pub(crate) mod bundle_dir;
pub(crate) mod cluster;
pub(crate) mod cluster_files;
pub(crate) mod external_secrets;
pub mod local_inputs;
pub(crate) mod lock_file;
pub(crate) mod operator_key;
pub(crate) mod options;
pub(crate) mod private_files;
pub(crate) mod recovery_key;
pub(crate) mod secrets_access;
pub(crate) mod state_dir;
pub(crate) mod user_files;
