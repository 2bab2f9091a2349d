//! Rules for MetalLB, the ingress and other services that run in Kubernetes.

use crate::inventory::component::wants;
use crate::inventory::role::IN_KUBERNETES;
use crate::inventory::{Certificate, Host, Inventory};
use crate::problem::Problem;

pub(super) fn servicelb_conflict(inventory: &Inventory) -> Vec<Problem> {
    let is_disabled = |name: &str| inventory.k3s.disable.iter().any(|component| &**component == name);
    let mut problems = Vec::new();
    if inventory.k3s.enabled.on() && inventory.metallb.enabled.on() && !is_disabled("servicelb") {
        let message =
            "`k3s.disable` does not include servicelb, the K3s load balancer, which conflicts with MetalLB";
        let problem = inventory.problem("HAC-E047", "k3s.disable", message);
        problems.push(problem.help("write disable = [\"servicelb\"] in [k3s]"));
    }
    problems
}

/// Reports K3s nodes that opt out of a role whose pods can be scheduled on any node.
pub(super) fn missing_kubernetes_roles(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let missing_role = |host: &Host| {
        IN_KUBERNETES.into_iter().find(|role| wants(inventory, role) && host.has("k3s") && !host.has(role))
    };
    let problem = |host: &Host| {
        let role = missing_role(host)?;
        let message = format!("{} lacks the role {role}, but Kubernetes may run its pods there", host.name);
        let problem = inventory.problem("HAC-E047", &format!("{}.roles", host.path), message);
        Some(problem.help(format!("remove \"-{role}\"; to exclude the node from Kubernetes, use \"-k3s\"")))
    };
    hosts.iter().filter_map(problem).collect()
}

pub(super) fn single_ingress_replica(inventory: &Inventory) -> Vec<Problem> {
    let replicas = inventory.ingress.replicas;
    if !inventory.ingress.enabled.on() || replicas > 1 || !inventory.cluster.ha {
        return Vec::new();
    }
    let message = format!("`ingress.replicas` is {replicas}; a node failure stops HTTPS for minutes");
    vec![inventory.problem("HAC-W047", "ingress.replicas", message).warning().help("write replicas = 2")]
}

/// Warns if a public certificate is requested without any host names to issue it for.
pub(super) fn certificate_without_hostnames(inventory: &Inventory) -> Vec<Problem> {
    let ingress = &inventory.ingress;
    let uses_public_ca = ingress.enabled.on() && ingress.certificate == Certificate::Dns01;
    if !uses_public_ca || !ingress.hostnames.is_empty() {
        return Vec::new();
    }
    let message = "[ingress] has no `hostnames`, so no public CA can issue a certificate";
    let help = "write hostnames = [\"app.example.org\"], or certificate = \"self-signed\"";
    vec![inventory.problem("HAC-W114", "ingress", message).warning().help(help)]
}
