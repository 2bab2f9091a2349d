//! The list of replicated groups.

use crate::component::etcd::group::PATRONI_ETCD;
use crate::component::k3s::group::K3S;
use crate::component::patroni::group::PatroniGroup;
use crate::group::GroupId;

impl GroupId {
    pub const ETCD: Self = Self::new(&PATRONI_ETCD);
    pub const PATRONI: Self = Self::new(&PatroniGroup);
    pub const K3S: Self = Self::new(&K3S);
    /// All built-in groups, each listed after the groups that it depends on.
    pub const ALL: [Self; 3] = [Self::ETCD, Self::PATRONI, Self::K3S];
}
