//! Support for MetalLB, which assigns addresses to Kubernetes services. Playbooks install MetalLB,
//! and this module validates the `[metallb]` table.

pub(crate) mod checks;
