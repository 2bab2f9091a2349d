//! Inventory rules for PostgreSQL: its parameters, directories and declared objects.
//!
//! Parameters are checked against the catalog in `postgres_settings`. `component::registry::checks` lists the rules,
//! and `inventory::check` describes the conventions that they follow.

pub(crate) mod certificate;
pub(crate) mod creation;
pub(crate) mod directories;
pub(crate) mod extensions;
pub(crate) mod failover;
pub(crate) mod grants;
pub(crate) mod hba;
pub(crate) mod objects;
pub(crate) mod parameter_words;
pub(crate) mod parameters;
pub(crate) mod relations;
pub(crate) mod schemas;
pub(crate) mod server_parameters;
pub(crate) mod session_defaults;
pub(crate) mod slots;
pub(crate) mod target_server;
pub(crate) mod tuning;
