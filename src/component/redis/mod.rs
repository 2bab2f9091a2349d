//! The Redis configuration linter, and Redis with one standby and manual promotion.
//!
//! The nodes maintain their roles with `templates/redis/standby.sh`. Installation and configuration
//! are in `playbooks/redis.toml`.

pub(crate) mod checks;
pub(crate) mod config;
pub(crate) mod facts;
pub(crate) mod lint;
pub(crate) mod losses;
pub(crate) mod operations;
pub(crate) mod status;
