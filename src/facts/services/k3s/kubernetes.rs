//! The Kubernetes API queries for reports: node readiness, the announcers of the ingress VIP, the
//! ingress certificate, and etcd snapshots.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::facts::reading::Health;
use crate::facts::services::rest::json_responses;

/// The HTTP header that requests compact tables like those of kubectl. Full node objects are large
/// because they list every image on the node.
pub(super) const AS_TABLE: &str = "Accept: application/json;as=Table;v=v1;g=meta.k8s.io,application/json";

/// The API path that lists the nodes.
pub(crate) const NODES: &str = "/api/v1/nodes?includeObject=None";
/// The API path of MetalLB's status objects, one for each service that a node announces.
pub(crate) const ANNOUNCERS: &str =
    "/apis/metallb.io/v1beta1/namespaces/metallb-system/servicel2statuses?includeObject=None";
pub(crate) const CERTIFICATE: &str =
    "/apis/cert-manager.io/v1/namespaces/ingress/certificates/ingress?includeObject=Object";

/// The API path of K3s's snapshot objects, one for each attempt to store a copy of a snapshot. Only
/// the objects, not the table's columns, show reliably whether the attempt succeeded.
pub(crate) const SNAPSHOTS: &str = "/apis/k3s.cattle.io/v1/etcdsnapshotfiles?includeObject=Object";

/// The creation times of K3s's etcd snapshots, in Unix seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SnapshotTimes {
    /// The time of the newest snapshot in the S3 bucket.
    pub newest_uploaded: Option<u64>,
    /// The time of the oldest local snapshot that is newer than all snapshots in the bucket.
    pub oldest_pending: Option<u64>,
}

/// The expiry and renewal times of a cert-manager certificate, in Unix seconds. Both are `None`
/// until it is issued.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CertificateTimes {
    pub expires: Option<u64>,
    pub renewal: Option<u64>,
}

/// The cluster state from the Kubernetes API. A field is `None` if the API did not return it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KubernetesFact {
    /// The readiness of each node. Readiness is unknown for a node that has just joined and is not
    /// ready yet.
    pub nodes: Option<BTreeMap<String, Health>>,
    /// The nodes on which no new pod is scheduled.
    pub cordoned: Option<Vec<String>>,
    /// The nodes that announce the ingress VIP.
    pub announcers: Option<Vec<String>>,
    /// The ingress certificate, if cert-manager manages it.
    pub certificate: Option<CertificateTimes>,
    pub snapshots: Option<SnapshotTimes>,
}

impl KubernetesFact {
    /// Fills in missing fields from another server's response. All servers report the same state.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.nodes = self.nodes.take().or_else(|| other.nodes.clone());
        self.cordoned = self.cordoned.take().or_else(|| other.cordoned.clone());
        self.announcers = self.announcers.take().or_else(|| other.announcers.clone());
        self.certificate = self.certificate.or(other.certificate);
        self.snapshots = self.snapshots.or(other.snapshots);
    }
}

/// Parses the API responses in any order, and ignores unrelated lines.
pub(crate) fn parse_fact(body: &str) -> KubernetesFact {
    let mut fact = KubernetesFact::default();
    for json in json_responses(body) {
        if let Some(nodes) = select_columns(&json, ["Name", "Status", "Age", "Roles"]) {
            let node = |[name, status, age, _]: [&str; 4]| (name.to_owned(), node_health(status, age));
            let cordoned = nodes.iter().filter(|[_, status, ..]| status.contains("SchedulingDisabled"));
            fact.cordoned = Some(cordoned.map(|[name, ..]| (*name).to_owned()).collect());
            fact.nodes = Some(nodes.into_iter().map(node).collect());
        } else if let Some(all) =
            select_columns(&json, ["Allocated Node", "Service Name", "Service Namespace"])
        {
            let traefik =
                all.iter().filter(|[_, name, namespace]| (*name, *namespace) == ("traefik", "ingress"));
            fact.announcers = Some(traefik.map(|[node, ..]| (*node).to_owned()).collect());
        } else if let Some(all) = select_columns(&json, ["SnapshotName", "Location"]) {
            let is_ready = |at: usize| json["rows"][at]["object"]["status"]["readyToUse"] == true;
            let stored: Vec<_> =
                all.into_iter().enumerate().filter(|(at, _)| is_ready(*at)).map(|(_, row)| row).collect();
            fact.snapshots = Some(snapshot_times(&stored));
        } else if json["rows"][0]["object"]["kind"] == "Certificate" {
            let status = &json["rows"][0]["object"]["status"];
            fact.certificate = Some(CertificateTimes {
                expires: parse_timestamp(&status["notAfter"]),
                renewal: parse_timestamp(&status["renewalTime"]),
            });
        } else if json["reason"] == "NotFound" && json["details"]["kind"] == "certificates" {
            fact.certificate = Some(CertificateTimes::default());
        }
    }
    fact
}

/// Derives the snapshot times from the snapshot names, which end in a timestamp:
/// `etcd-snapshot-node1-1797857942`.
fn snapshot_times(rows: &[[&str; 2]]) -> SnapshotTimes {
    let times = |is_in_bucket: bool| {
        let matching = rows.iter().filter(move |[_, location]| location.starts_with("s3:") == is_in_bucket);
        matching.filter_map(|[name, _]| name.trim_end_matches(".zip").rsplit_once('-')?.1.parse::<u64>().ok())
    };
    let newest_uploaded = times(true).max();
    SnapshotTimes {
        newest_uploaded,
        oldest_pending: times(false).filter(|time| Some(*time) > newest_uploaded).min(),
    }
}

/// Returns the given columns of each row, or `None` if the table lacks any of them.
fn select_columns<'t, const N: usize>(table: &'t Value, columns: [&str; N]) -> Option<Vec<[&'t str; N]>> {
    let definitions = table["columnDefinitions"].as_array()?;
    let index_of = |name: &str| definitions.iter().position(|definition| definition["name"] == name);
    let indexes = columns.map(index_of);
    if indexes.contains(&None) {
        return None;
    }
    let row =
        |row: &'t Value| indexes.map(|at| at.and_then(|at| row["cells"][at].as_str()).unwrap_or_default());
    // The Kubernetes API returns `null` instead of an empty list if a table has no rows.
    Some(table["rows"].as_array().into_iter().flatten().map(row).collect())
}

/// Converts a node's status, such as `Ready,SchedulingDisabled` or `NotReady`, to its health. A
/// node counts as new if its age is in seconds (`41s`). Kubernetes uses that format for ages below
/// two minutes.
fn node_health(status: &str, age: &str) -> Health {
    let is_new = age.strip_suffix('s').is_some_and(|seconds| seconds.parse::<u32>().is_ok());
    match status.split(',').next() {
        Some("Ready") => Health::Healthy,
        _ if is_new => Health::Unknown,
        _ => Health::Unhealthy,
    }
}

fn parse_timestamp(value: &Value) -> Option<u64> {
    let time: jiff::Timestamp = value.as_str()?.parse().ok()?;
    u64::try_from(time.as_second()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The input is a shortened response of K3s 1.36. A failed upload also has a location in the bucket.
    #[test]
    fn local_uploaded_and_failed_snapshots_are_distinguished() {
        let row = |name: &str, location: &str, is_ready: bool| {
            let object = format!(r#"{{"status": {{"readyToUse": {is_ready}}}}}"#);
            format!(r#"{{"cells": ["{name}", "node1", "{location}", "6000000", "5m"], "object": {object}}}"#)
        };
        let rows = [
            row("etcd-snapshot-node1-1797850000", "file:///var/lib/rancher/k3s/server/db/snapshots/a", true),
            row("etcd-snapshot-node1-1797850000", "s3://cold/kube/k3s/a", true),
            row("kept-node2-1797857942.zip", "file:///var/lib/rancher/k3s/server/db/snapshots/b", true),
            row("kept-node2-1797857942.zip", "s3://cold/kube/k3s/b", false),
        ];
        let heads = ["SnapshotName", "Node", "Location", "Size", "CreationTime"];
        let heads = heads.map(|name| format!(r#"{{"name": "{name}"}}"#)).join(", ");
        let response = format!(r#"{{"columnDefinitions": [{heads}], "rows": [{}]}}"#, rows.join(", "));
        let expected =
            SnapshotTimes { newest_uploaded: Some(1_797_850_000), oldest_pending: Some(1_797_857_942) };
        assert_eq!(parse_fact(&response).snapshots, Some(expected));
    }
}
