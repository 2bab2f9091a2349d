//! Support for keepalived, which moves the VIPs between hosts. Playbooks configure it, and this
//! module reports the VIP holders in `status`.

pub(crate) mod lint;
pub(crate) mod provider;
pub(crate) mod status;
