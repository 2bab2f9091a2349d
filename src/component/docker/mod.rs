//! Docker Engine and Compose projects, whose tables are in `playbooks/docker.toml` and `playbooks/compose.toml`.

pub(crate) mod checks;
pub(crate) mod losses;
