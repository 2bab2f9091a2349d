//! Detects a split brain, in which hosts that should form one cluster belong to several.

use std::collections::BTreeMap;

/// Host names, grouped by the identifier of the cluster to which they belong.
pub(crate) type Sides = BTreeMap<String, Vec<String>>;

/// Lists each cluster with its hosts, or returns `None` if there is at most one cluster. In the
/// message, `description` follows the number of clusters.
pub(crate) fn several(what: &str, sides: &Sides) -> Option<String> {
    let side = |(mark, hosts): (&String, &Vec<String>)| format!("{mark} on {}", hosts.join(", "));
    let all = sides.iter().map(side).collect::<Vec<_>>().join("; ");
    (sides.len() > 1).then(|| format!("{} {what}: {all}", sides.len()))
}
