//! LXC containers on Proxmox VE, whose table is in `playbooks/proxmox.toml`.
//!
//! Each `[[proxmox]]` table is a host that has only container resources. `apply` creates missing containers
//! before it plans the nodes in them.

pub(crate) mod checks;
pub mod container;
