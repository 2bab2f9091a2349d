//! Finds the pools whose health checks a DNS provider cannot pass.

use std::net::Ipv4Addr;

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::cluster::TlsVersion;
use crate::inventory::product::destinations::entries;
use crate::inventory::tables::DeclaredTable;
use crate::inventory::{Cidr, Inventory};

fn pools<'i>(inventory: &'i Inventory, provider: &str) -> Vec<DeclaredTable<'i>> {
    inventory.enabled_tables("geodns").into_iter().filter(|pool| pool.text("provider") == provider).collect()
}

fn is_private(address: Ipv4Addr) -> bool {
    let shared = Cidr::new(Ipv4Addr::new(100, 64, 0, 0), 10);
    address.is_private() || address.is_loopback() || address.is_link_local() || shared.contains(address)
}

/// Reports the addresses that a provider's checkers on the Internet cannot reach. Route 53 refuses to create
/// such a check. A provider with another `api_url` may be in the LAN.
pub(crate) fn private_addresses(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (provider, title) in [("route53", "Route 53"), ("cloudflare_dns", "Cloudflare")] {
        if inventory.is_written(&format!("{provider}.api_url")) {
            continue;
        }
        let problem =
            |pool: &DeclaredTable<'_>| {
                let mut addresses = entries(pool, "addresses").into_iter();
                let (path, address) = addresses.find(|(_, address)| address.parse().is_ok_and(is_private))?;
                let message = format!("{title} cannot check the private address {address}");
                let problem = match provider {
                    "route53" => inventory.problem("HAC-E416", &path, message),
                    _ => inventory.problem("HAC-W416", &path, message).warning(),
                };
                Some(problem.help(
                    "use the public address that leads to this server, or publish the name with [gdnsd]",
                ))
            };
        problems.extend(pools(inventory, provider).iter().filter_map(problem));
    }
    problems
}

/// Warns about HTTPS checks of Route 53, which offer at most TLS 1.2, if the cluster serves only TLS 1.3.
pub(crate) fn tls_version(inventory: &Inventory) -> Vec<Problem> {
    let serves_https = inventory.has_built_in("edge") || inventory.ingress.enabled.on();
    if !serves_https || inventory.cluster.min_tls_version != TlsVersion::Tls13 {
        return Vec::new();
    }
    let problem = |pool: &DeclaredTable<'_>| {
        let message =
            format!("Route 53 cannot check {} over TLS 1.3, so the name never fails over", pool.text("name"));
        let help = Hint::set("write", "min_tls_version", "\"1.2\"")
            .in_table("cluster")
            .then(", or use check = \"tcp\" and port = 443 without `path`");
        let problem = inventory.problem("HAC-W423", &pool.path_of("check"), message).warning().help(help);
        problem.also(inventory.span("cluster.min_tls_version"), "requires TLS 1.3")
    };
    pools(inventory, "route53").iter().filter(|pool| pool.text("check") == "https").map(problem).collect()
}
