//! The inventory rules of `PgBouncer`. Everything else about it is in `playbooks/pgbouncer.toml`.

pub(crate) mod checks;
