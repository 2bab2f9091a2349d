//! Upgrades of PostgreSQL to another major version.
//!
//! `script` runs `pg_upgrade` on stopped members. An online upgrade is the work of the Python package
//! `upgrade_agent`, which `session` runs on every member. `packages` installs the other version.

pub(crate) mod packages;
pub(crate) mod script;
pub(crate) mod session;
