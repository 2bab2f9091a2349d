//! The local state that a command starts from. Nothing here connects to a node.
//!
//! `World` holds the inventory, playbooks, templates and secrets, and the resources expanded from them.
//! `tolerant_load` builds it for commands that must work although part of the inventory is invalid.
//! The other modules locate the user's files, check overrides and deprecated names, and generate missing
//! secrets. Secrets are written only by `plan`, `apply` and the `secrets` commands.

pub(crate) mod bundle_dir;
pub(crate) mod cluster_files;
pub(crate) mod deprecations;
pub(crate) mod flatten;
pub(crate) mod limits;
pub(crate) mod missing_secrets;
pub(crate) mod operator_key;
pub(crate) mod overrides;
pub(crate) mod preview;
pub(crate) mod recovery_key;
pub(crate) mod secrets_access;
pub(crate) mod state_dir;
pub(crate) mod tolerance_warning;
pub(crate) mod tolerant_load;
pub(crate) mod user_files;
pub(crate) mod user_playbooks;
pub(crate) mod version_pins;
pub(crate) mod world;
