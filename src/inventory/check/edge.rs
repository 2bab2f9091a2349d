//! Owns the rules about Kubernetes services that would fight or fall together.
//! Must not know addresses.

use crate::inventory::component::wants;
use crate::inventory::role::IN_KUBERNETES;
use crate::inventory::{Certificate, Host, Inventory};
use crate::problem::Problem;

pub(super) fn load_balancers(inventory: &Inventory) -> Vec<Problem> {
    let off = |name: &str| inventory.k3s.disable.iter().any(|component| &**component == name);
    let mut problems = Vec::new();
    if inventory.k3s.enabled.on() && inventory.metallb.enabled.on() && !off("servicelb") {
        let message =
            "`k3s.disable` lacks servicelb, a load balancer of K3s that takes addresses from MetalLB";
        let problem = inventory.problem("HAC-E047", "k3s.disable", message);
        problems.push(problem.help("write disable = [\"servicelb\"] in [k3s]"));
    }
    problems
}

/// What a node of Kubernetes lacks, pods that land there would miss.
pub(super) fn on_every_node(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let lacks = |host: &Host| {
        IN_KUBERNETES.into_iter().find(|role| wants(inventory, role) && host.has("k3s") && !host.has(role))
    };
    let problem = |host: &Host| {
        let role = lacks(host)?;
        let message = format!("{} has no role {role}, and Kubernetes may put pods of it there", host.name);
        let problem = inventory.problem("HAC-E047", &format!("{}.roles", host.path), message);
        Some(problem.help(format!("remove \"-{role}\"; \"-k3s\" takes a host out of Kubernetes")))
    };
    hosts.iter().filter_map(problem).collect()
}

pub(super) fn replicas(inventory: &Inventory) -> Vec<Problem> {
    let replicas = inventory.ingress.replicas;
    if !inventory.ingress.enabled.on() || replicas > 1 || !inventory.cluster.ha {
        return Vec::new();
    }
    let message = format!("`ingress.replicas` is {replicas}; when its node dies, HTTPS is gone for minutes");
    vec![inventory.problem("HAC-W047", "ingress.replicas", message).warning().help("write replicas = 2")]
}

/// A public authority signs names, and here is none.
pub(super) fn certificate_of_nothing(inventory: &Inventory) -> Vec<Problem> {
    let ingress = &inventory.ingress;
    let asked = ingress.enabled.on() && ingress.certificate == Certificate::Dns01;
    if !asked || !ingress.hostnames.is_empty() {
        return Vec::new();
    }
    let message = "[ingress] has no `hostnames`, so no authority signs a certificate for it";
    let help = "write hostnames = [\"app.example.org\"], or certificate = \"self-signed\"";
    vec![inventory.problem("HAC-W114", "ingress", message).warning().help(help)]
}
