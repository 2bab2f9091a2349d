//! The group of K3s servers, which follows the quorum rules of their embedded etcd.

use crate::component::etcd::group::Etcd;
use crate::component::k3s::facts::K3S_ETCD;
use crate::group::Formation;

/// The K3s group. Servers join one at a time, because etcd allows only one learner.
pub(crate) const K3S: Etcd = Etcd {
    word: "k3s",
    title: K3S_ETCD,
    of: |view| &view.services.k3s,
    formation: Formation::InTurn,
    hands_over: false,
    patience: 300,
    keeps: Some("Kubernetes"),
};
