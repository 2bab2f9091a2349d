//! The Kubernetes API queries for reports: node readiness, the announcers of the ingress VIP, and the
//! ingress certificate.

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
}

impl KubernetesFact {
    /// Fills in missing fields from another server's response. All servers report the same state.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.nodes = self.nodes.take().or_else(|| other.nodes.clone());
        self.cordoned = self.cordoned.take().or_else(|| other.cordoned.clone());
        self.announcers = self.announcers.take().or_else(|| other.announcers.clone());
        self.certificate = self.certificate.or(other.certificate);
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
