//! Finds the host names for which the edge or the ingress cannot get a certificate.

use super::access::quoted_list;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::destinations::{entries, has_public_edge_ca};
use crate::inventory::product::edge::Route;
use crate::inventory::product::ingress::Certificate;

const CODE: &str = "HAC-W415";

/// The domains that are reserved for local use, or are common in LANs and not delegated in the public DNS.
/// `example` is not listed, because the manual and the example inventories use it as a placeholder.
const PRIVATE_DOMAINS: [&str; 13] = [
    "corp",
    "fritz.box",
    "home",
    "home.arpa",
    "internal",
    "intranet",
    "invalid",
    "lan",
    "local",
    "localdomain",
    "localhost",
    "private",
    "test",
];

fn is_private(name: &str) -> bool {
    let name = name.trim_end_matches('.').to_ascii_lowercase();
    let is_in =
        |domain: &&str| name.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    !name.is_empty() && (!name.contains('.') || PRIVATE_DOMAINS.iter().any(is_in))
}

/// Warns if a public CA must certify a private name. One such name fails the certificate of all names.
pub(crate) fn private_names(inventory: &Inventory) -> Vec<Problem> {
    let routes =
        if has_public_edge_ca(inventory) { Route::all(inventory, &inventory.hosts()) } else { Vec::new() };
    let of_edge =
        routes.iter().flat_map(|route| entries(&route.table, "names")).find(|(_, name)| is_private(name));
    let ingress = &inventory.ingress;
    let of_ingress = (ingress.hostnames.iter().enumerate())
        .find(|(_, name)| ingress.enabled.on() && ingress.certificate.is_acme() && is_private(name))
        .map(|(index, name)| (format!("ingress.hostnames[{index}]"), &**name));
    let problem = |(table, found): (&str, Option<(String, &str)>)| {
        let (path, name) = found?;
        let message = format!("Let's Encrypt issues no certificate for the private name {name}");
        let has_dns_keys = table == "edge" && inventory.is_written("edge.dns_token");
        let cleanup = if has_dns_keys { " and remove its `dns_` keys" } else { "" };
        let help = Hint::set("write", "certificate", "\"self-signed\"")
            .in_table(table)
            .then(format!("{cleanup}, or use a name in a public domain"));
        Some(inventory.problem(CODE, &path, message).warning().help(help))
    };
    [("edge", of_edge), ("ingress", of_ingress)].into_iter().filter_map(problem).collect()
}

/// Checks the certificate that `cloudflared` verifies before it forwards a request to the ingress.
pub(crate) fn behind_tunnel(inventory: &Inventory) -> Vec<Problem> {
    let (ingress, tunnel) = (&inventory.ingress, &inventory.cloudflare);
    if !ingress.enabled.on() || !tunnel.enabled.on() || ingress.certificate == Certificate::Provided {
        return Vec::new();
    }
    let mut problems = Vec::new();
    if ingress.certificate == Certificate::Http01 {
        let message =
            "an HTTP challenge cannot pass the Cloudflare tunnel until the ingress has a valid certificate";
        let problem = inventory.problem(CODE, "ingress.certificate", message).warning();
        problems.push(problem.help(Hint::set("write", "certificate", "\"dns01\"")));
    }
    let is_covered = |name: &str| {
        let wildcard = name.split_once('.').map_or_default(|(_, domain)| format!("*.{domain}"));
        ingress
            .hostnames
            .iter()
            .any(|own| own.eq_ignore_ascii_case(name) || own.eq_ignore_ascii_case(&wildcard))
    };
    let names = std::iter::once(&tunnel.hostname).chain(&tunnel.additional_hostnames);
    let missing: Vec<_> = names.filter(|name| !name.is_empty() && !is_covered(name)).collect();
    if let Some(name) = missing.first() {
        let message = format!(
            "the tunnel cannot forward {name}, because the certificate of the ingress lacks that name"
        );
        let all = ingress.hostnames.iter().map(|name| &**name).chain(missing.iter().map(|name| &***name));
        let help = Hint::set("write", "hostnames", format!("[{}]", quoted_list(all)));
        problems.push(inventory.problem(CODE, "ingress.hostnames", message).warning().help(help));
    }
    problems
}
