//! Inventory validation for `[[geodns]]`. The component itself is defined in `playbooks/geodns.toml`.

pub(crate) mod checks;
