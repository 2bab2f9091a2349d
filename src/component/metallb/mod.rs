//! Support for MetalLB, which assigns addresses to Kubernetes services. Playbooks install MetalLB,
//! and this module defines the `[metallb]` table and its rules.

pub(crate) mod checks;
pub mod config;
