//! Inventory validation and status for `PgBouncer`. The component itself is defined in `playbooks/pgbouncer.toml`.

pub(crate) mod checks;
pub(crate) mod status;
