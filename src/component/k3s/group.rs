//! The group of K3s servers, which follows the quorum rules of their embedded etcd.

use crate::component::etcd::group::EtcdGroup;
use crate::facts::services::k3s::K3S_ETCD;
use crate::playbook::group::Formation;

/// The K3s group. Servers join one at a time, because etcd allows only one learner.
pub(crate) const K3S: EtcdGroup = EtcdGroup {
    name: "k3s",
    title: K3S_ETCD,
    select_view: |view| &view.services.k3s,
    formation: Formation::Sequential,
    transfers_leadership: false,
    health_timeout: 300,
    shared_store: Some("Kubernetes"),
};
