//! Support for the Kubernetes ingress, which playbooks install. This module validates the `[ingress]`
//! table, and reports the ingress VIP and certificate in `status`.

pub(crate) mod checks;
pub(crate) mod status;
