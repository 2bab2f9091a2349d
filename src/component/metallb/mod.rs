//! MetalLB, which assigns addresses to Kubernetes services. Playbooks install it, and this module has its
//! inventory table and rules.

pub(crate) mod checks;
pub mod config;
