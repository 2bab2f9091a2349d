//! The inventory rules of `HAProxy`. Everything else about it is in `playbooks/haproxy.toml`.

pub(crate) mod checks;
