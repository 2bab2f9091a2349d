//! Imports a database from another PostgreSQL server.
//!
//! The Python package `import_agent` does the work on the primary, which connects to the source directly.
//! `session` runs that agent, `source_url` validates the source's address, and `responses` has the
//! agent's results. `worker_log` finds the error of a stopped subscription.

pub(crate) mod responses;
pub(crate) mod session;
pub(crate) mod source_url;
mod worker_log;
