//! Support for PostgreSQL itself: the objects inside a server, its effective configuration, and the
//! packages that provide it.
//!
//! Resources add their queries to a `PostgresNeeds`, and `facts` runs them all in one read-only
//! psql process per server. Roles, databases, extensions and grants are queried and changed only on
//! the primary. The effective configuration is checked on every member.
//!
//! Changes run as the superuser over the local socket. Statements are passed on standard input with
//! logging disabled, and passwords are sent only as SCRAM verifiers.
//!
//! `systems` checks the inventory against the hosts' operating systems before anything changes, and
//! `upgrade` builds the script for a major upgrade. Failover and restarts are handled in `patroni`.

pub mod facts;
pub(crate) mod database;
pub(crate) mod extension;
pub(crate) mod grant;
pub(crate) mod runtime_config;
pub(crate) mod password;
pub(crate) mod role_audit;
pub(crate) mod psql;
pub(crate) mod restart_settings;
pub(crate) mod status;
pub(crate) mod systems;
pub(crate) mod upgrade;
pub(crate) mod user;
