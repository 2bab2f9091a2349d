//! Finds `[[postgres.hba]]` rules that clients can bypass by connecting through `HAProxy`.
//!
//! `HAProxy` forwards encrypted connections, so it can filter only by address. PostgreSQL then sees the
//! address of the `HAProxy` node instead of the client's.

use std::net::Ipv4Addr;

use crate::base::problem::Problem;
use crate::inventory::product::postgres::objects::{HbaType, PostgresHba, PostgresInstance};
use crate::inventory::value::address::Cidr;
use crate::inventory::{Inventory, OPEN_CHOICE};

pub(crate) fn unenforced_rules(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.enabled_components().any(|component| component.name == "haproxy") {
        return Vec::new();
    }
    let allow = inventory.setting("haproxy.allow").and_then(|list| list.as_array()).into_iter().flatten();
    let allow: Vec<Cidr> = allow.filter_map(|network| Cidr::parse(network.as_str()?).ok()).collect();
    let proxies: Vec<Ipv4Addr> =
        inventory.hosts().iter().filter(|host| host.has("haproxy")).map(|host| host.address).collect();
    let is_admitted = |network: Cidr| {
        allow.is_empty() || allow.iter().any(|own| own.range().overlap(network.range()).is_some())
    };
    let rules = inventory.postgres.hba.iter().enumerate();
    let rules = rules.filter(|(_, rule)| rule.instance == PostgresInstance::Cluster);
    let problem = |(index, rule): (usize, &PostgresHba)| {
        let network = rule.address.filter(|network| is_admitted(*network))?;
        let effect = describe_bypass(inventory, rule, network, &proxies)?;
        let message = format!("HAProxy cannot enforce this rule: {effect} through its ports");
        let help = format!("set `allow` in [haproxy] to networks that exclude {network}");
        let path = format!("postgres.hba[{index}].address");
        let problem = if inventory.is_written("haproxy.allow") {
            inventory.problem("HAC-W138", &path, message).warning()
        } else {
            inventory.problem(OPEN_CHOICE, &path, message)
        };
        Some(problem.help(help))
    };
    rules.filter_map(problem).collect()
}

/// Describes the access that clients in `network` gain through `HAProxy` despite `rule`, if any.
fn describe_bypass(
    inventory: &Inventory,
    rule: &PostgresHba,
    network: Cidr,
    proxies: &[Ipv4Addr],
) -> Option<String> {
    // If the rule's network includes the HAProxy nodes, PostgreSQL applies the rule to every client that
    // connects through them.
    let covers_proxies = proxies.iter().all(|proxy| network.contains(*proxy));
    let is_for_everyone = &*rule.user == "all" && &*rule.database == "all";
    let is_within = |outer: &Cidr| outer.contains(network.network()) && outer.contains(network.broadcast());
    let is_bypassed = match &*rule.method {
        "reject" => !is_for_everyone && !covers_proxies && rule.r#type != HbaType::Hostnossl,
        "cert" => !covers_proxies,
        _ => {
            let gains_access = !is_for_everyone && !inventory.postgres.allow.iter().any(is_within);
            return gains_access
                .then(|| format!("clients in {network} can connect as other users or to other databases"));
        }
    };
    is_bypassed.then(|| format!("{network} can log in with a password"))
}
