//! Inventory rules for the ingress.

use crate::base::problem::Problem;
use crate::inventory::Inventory;

pub(crate) fn single_ingress_replica(inventory: &Inventory) -> Vec<Problem> {
    let replicas = inventory.ingress.replicas;
    if !inventory.ingress.enabled.on() || replicas > 1 || !inventory.cluster.ha {
        return Vec::new();
    }
    let message = format!("`ingress.replicas` is {replicas}; a node failure stops HTTPS for minutes");
    vec![inventory.problem("HAC-W047", "ingress.replicas", message).warning().help("write replicas = 2")]
}

/// Warns if a public certificate is requested without any host names to issue it for.
pub(crate) fn certificate_without_hostnames(inventory: &Inventory) -> Vec<Problem> {
    let ingress = &inventory.ingress;
    let uses_public_ca = ingress.enabled.on() && ingress.certificate.is_acme();
    if !uses_public_ca || !ingress.hostnames.is_empty() {
        return Vec::new();
    }
    let message = "[ingress] has no `hostnames`, so no public CA can issue a certificate";
    let help = "write hostnames = [\"app.example.org\"], or certificate = \"self-signed\"";
    vec![inventory.problem("HAC-W114", "ingress", message).warning().help(help)]
}
