//! The ingress section of `status`: the node that holds the ingress VIP, and the expiry of the
//! certificate.

mod certificate;

use serde_json::json;

use crate::component::k3s::facts::kubernetes::{ANNOUNCERS, CERTIFICATE};
use crate::component::keepalived::status::Vip;
use crate::facts::{Health, Needs};
use crate::inventory::{Host, Inventory};
use crate::report::section::{Cluster, Section};
use certificate::Expiry;

/// Adds the probes that this section needs beyond those that the steps request.
pub(crate) fn ask(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if !inventory.ingress.enabled.on() {
        return;
    }
    let renewed = certificate::by_cert_manager(inventory);
    if let Some(k3s) = &mut needs.services.k3s {
        k3s.more.push(ANNOUNCERS);
        k3s.more.extend(renewed.then_some(CERTIFICATE));
    }
    if host.has("ingress") && !renewed {
        needs.contents.insert(certificate::FILE.to_owned());
    }
}

/// Builds the section, which is empty until the K3s cluster has formed.
pub(crate) fn section(cluster: &Cluster<'_>) -> Section {
    let mut section = Section::default();
    let ingress = &cluster.inventory.ingress;
    let address = cluster.inventory.vip.ingress.filter(|_| ingress.enabled.on());
    let Some(address) = address.filter(|_| cluster.view.services.k3s.formed) else { return section };
    let vip = carried(cluster, address.to_string());
    let (words, tone) = vip.words();
    section.lines.push(("ingress VIP", words, tone));
    section.condition = vip.condition(None);
    let (expiry, found) = Expiry::read(cluster);
    section.condition.extend(found);
    if let Some(expiry) = &expiry {
        let (words, tone) = expiry.words();
        section.lines.push(("ingress cert", words, tone));
        section.condition.extend(expiry.condition());
    }
    section.values = [("ingress_vip", json!(vip)), ("ingress_certificate", json!(expiry))].into();
    section
}

/// Returns the holders of the ingress VIP.
///
/// MetalLB lists a dead node as the announcer until another node takes over. An announcer therefore
/// counts only if it is ready and reachable. Otherwise the holder is unknown.
fn carried(cluster: &Cluster<'_>, address: String) -> Vip {
    let (kubernetes, away) = (&cluster.view.services.kubernetes, &cluster.view.unreachable);
    let ready = |node: &String| {
        let health = kubernetes.nodes.as_ref().and_then(|nodes| nodes.get(node));
        health == Some(&Health::Well) && !away.contains(node)
    };
    let announcers = kubernetes.announcers.iter().flatten().cloned();
    let (holders, silent): (Vec<String>, Vec<String>) = announcers.partition(ready);
    let known = kubernetes.announcers.is_some() && silent.is_empty();
    Vip { address, holders, by: None, known }
}
