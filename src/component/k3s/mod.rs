//! Support for K3s: its servers, their embedded etcd, and the objects deployed to Kubernetes.
//!
//! `facts::services::k3s` probes each server's etcd member and API. The result is an `EtcdView`, so the quorum
//! rules and most of the status report are shared with `etcd`. A server is healthy only if both its
//! etcd member and its API are.
//!
//! The `k3s_member`, `k3s_members` and `k3s_token` resource kinds manage the servers. `manifest`
//! applies Kubernetes objects on the leader, and `images` keeps container images on the nodes.
//!
//! A new cluster is bootstrapped only if every server was probed and none has data.

pub(crate) mod lint;
pub(crate) mod checks;
pub(crate) mod group;
pub mod images;
pub(crate) mod kubeconfig;
pub(crate) mod losses;
pub mod manifest;
mod manual_edits;
pub mod member;
pub mod members;
mod objects;
pub(crate) mod operations;
pub(crate) mod status;
pub mod token;
