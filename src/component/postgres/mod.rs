//! Support for PostgreSQL itself: the objects inside a server, its effective configuration, and the
//! packages that provide it.
//!
//! Resources add their queries to a `PostgresNeeds`, and `facts::services::postgres` runs them all in one read-only
//! psql process per server. Roles, databases, extensions and grants are queried and changed only on
//! the primary. The effective configuration is checked on every member.
//!
//! Changes run as the superuser over the local socket. Statements are passed on standard input with
//! logging disabled, and passwords are sent only as SCRAM verifiers.
//!
//! `checks` has the rules of the `[postgres]` table. `systems` checks the inventory against
//! the hosts' operating systems before anything changes. `operations` has the work that commands perform
//! outside a plan. `tuning` sizes the server for each node. Failover and restarts are handled in `patroni`.

pub(crate) mod checks;
pub mod database;
pub mod extension;
pub mod extension_files;
pub mod grant;
pub(crate) mod operations;
pub(crate) mod plan_checks;
pub mod runtime_config;
pub mod password;
pub mod role_audit;
pub(crate) mod psql;
pub mod restart_settings;
pub mod schema;
pub(crate) mod server_certificate;
pub mod session_default;
pub(crate) mod status;
pub mod systems;
pub(crate) mod tuning;
pub mod user;
