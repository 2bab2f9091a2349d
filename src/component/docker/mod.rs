//! Docker Engine. Its table and resources are in `playbooks/docker.toml`.

pub(crate) mod checks;
