//! The Kubernetes ingress. Playbooks install it, and this module reports its VIP and certificate in
//! `status`.

pub(crate) mod status;
