//! Operations that commands perform on PostgreSQL itself, outside a plan.
//!
//! `dsn` computes connection URLs, and `upgrade` changes the major version. Operations on the
//! members of the cluster are in `patroni::operations`, and restores are in `pgbackrest::operations`.

pub(crate) mod dsn;
pub(crate) mod import;
pub(crate) mod unlogged_tables;
pub(crate) mod upgrade;
pub(crate) mod tuning_report;
