//! Support for the Kubernetes ingress, which playbooks install. This module defines the `[ingress]`
//! table and its rules, and reports the ingress VIP and certificate in `status`.

pub(crate) mod checks;
pub mod config;
pub(crate) mod status;
