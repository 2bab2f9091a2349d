//! Detects a split brain, in which hosts that should form one cluster belong to several.

use std::collections::BTreeMap;

/// Host names, grouped by the identifier of the cluster to which they belong.
pub(crate) type HostsByClusterId = BTreeMap<String, Vec<String>>;

/// Lists each cluster with its hosts, or returns `None` if there is at most one cluster. In the
/// message, `description` follows the number of clusters.
pub(crate) fn describe_split_brain(description: &str, clusters: &HostsByClusterId) -> Option<String> {
    let describe_cluster = |(id, hosts): (&String, &Vec<String>)| format!("{id} on {}", hosts.join(", "));
    let all = clusters.iter().map(describe_cluster).collect::<Vec<_>>().join("; ");
    (clusters.len() > 1).then(|| format!("{} {description}: {all}", clusters.len()))
}
