//! The ingress section of `status`: the node that holds the ingress VIP, and the expiry of the
//! certificate.

mod certificate;

use serde_json::json;

use crate::component::keepalived::status::VipStatus;
use crate::facts::services::k3s::kubernetes::{ANNOUNCERS, CERTIFICATE};
use crate::facts::{Health, Needs};
use crate::inventory::{Host, Inventory};
use crate::report::section::{StatusContext, StatusSection};
use certificate::CertificateExpiry;

/// Adds the probes that the ingress section of `status` needs in addition to those of the playbook
/// steps.
pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if !inventory.ingress.enabled.on() {
        return;
    }
    let is_auto_renewed = certificate::is_managed_by_cert_manager(inventory);
    if let Some(k3s) = &mut needs.services.k3s {
        k3s.extra_paths.push(ANNOUNCERS);
        k3s.extra_paths.extend(is_auto_renewed.then_some(CERTIFICATE));
    }
    if host.has("ingress") && !is_auto_renewed {
        needs.contents.insert(certificate::CERTIFICATE_PATH.to_owned());
    }
}

/// Builds the ingress section of `status`, which is empty until the K3s cluster has formed.
pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let mut section = StatusSection::default();
    let ingress = &cluster.inventory.ingress;
    let address = cluster.inventory.vip.ingress.filter(|_| ingress.enabled.on());
    let Some(address) = address.filter(|_| cluster.view.services.k3s.is_formed) else { return section };
    let vip = locate_vip(cluster, address.to_string());
    vip.add_to_section(&mut section, "ingress VIP", "vip.ingress", None);
    let expiry = CertificateExpiry::assess(cluster, &mut section.findings);
    if let Some(expiry) = &expiry {
        expiry.add_to_section(&mut section);
    }
    section.values = [("ingress_vip", json!(vip)), ("ingress_certificate", json!(expiry))].into();
    section
}

/// Returns the holders of the ingress VIP.
///
/// MetalLB lists a dead node as the announcer until another node takes over. An announcer therefore
/// counts only if it is ready and reachable. Otherwise the holder is unknown.
fn locate_vip(cluster: &StatusContext<'_>, address: String) -> VipStatus {
    let (kubernetes, unreachable_hosts) = (&cluster.view.services.kubernetes, &cluster.view.unreachable);
    let is_ready = |node: &String| {
        let health = kubernetes.nodes.as_ref().and_then(|nodes| nodes.get(node));
        health == Some(&Health::Healthy) && !unreachable_hosts.contains(node)
    };
    let announcers = kubernetes.announcers.iter().flatten().cloned();
    let (holders, unconfirmed): (Vec<String>, Vec<String>) = announcers.partition(is_ready);
    let known = kubernetes.announcers.is_some() && unconfirmed.is_empty();
    VipStatus { address, holders, by: None, known }
}
