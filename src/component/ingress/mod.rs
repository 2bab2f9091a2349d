//! The Kubernetes ingress. Playbooks install it. This module has its inventory table and rules, and
//! reports its VIP and certificate in `status`.

pub(crate) mod checks;
pub mod config;
pub(crate) mod status;
