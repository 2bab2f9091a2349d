//! Inventory validation for Kamal. The component itself is defined in `playbooks/kamal.toml`.

pub(crate) mod checks;
