//! The list of replicated groups.

use crate::component::etcd::group::PATRONI_ETCD;
use crate::component::k3s::group::K3S;
use crate::component::patroni::group::PatroniGroup;
use crate::playbook::group::GroupId;

impl GroupId {
    pub const ETCD: Self = Self::new(&PATRONI_ETCD);
    pub const PATRONI: Self = Self::new(&PatroniGroup);
    pub const K3S: Self = Self::new(&K3S);
}

pub(super) const GROUPS: &[GroupId] = &[GroupId::ETCD, GroupId::PATRONI, GroupId::K3S];
