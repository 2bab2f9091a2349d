//! Overlay networks, whose tables are in `playbooks/wireguard.toml` and `playbooks/tailscale.toml`.
//!
//! A node's `address` is its address on the overlay, so other components need no special case. SSH uses
//! `ssh_host`, which is always outside the overlay, so that a faulty overlay can be repaired.
//!
//! With `management_subnet`, only operators use the overlay. The nodes then keep their LAN addresses, and the
//! playbooks `wireguard-management` and `tailscale-management` run instead.

pub(crate) mod checks;
pub(crate) mod keys;
pub(crate) mod plan_checks;
pub(crate) mod status;
