//! Rules for `[firewall]`: it must restrict access without locking hacluster out.

use std::collections::BTreeSet;

use super::components::unmatched_selectors;
use crate::base::problem::Problem;
use crate::inventory::{Cidr, FirewallAllow, Host, Inventory};

/// Rejects a trusted network of `0.0.0.0/0`, which would disable the firewall.
pub(crate) fn trusts_all_addresses(inventory: &Inventory) -> Vec<Problem> {
    let all = inventory.firewall.trust.iter().enumerate().filter(|(_, network)| network.prefix() == 0);
    let problem = |(index, network): (usize, &Cidr)| {
        let path = format!("firewall.trust[{index}]");
        let message = format!("`{path}` is \"{network}\", which would open every port to every address");
        inventory.problem("HAC-E064", &path, message).help(format!(
            "use a specific network, such as \"{}\", or write enabled = false",
            inventory.network.subnet
        ))
    };
    all.map(problem).collect()
}

/// Reports a node that serves as a jump host but is not allowed to connect over SSH.
pub(crate) fn blocked_jump_host(inventory: &Inventory) -> Vec<Problem> {
    let firewall = &inventory.firewall;
    let hosts = inventory.hosts();
    let is_allowed =
        |address| firewall.ssh_from.iter().chain(&firewall.trust).any(|net| net.contains(address));
    let blocked = hosts.iter().filter(|host| host.has("firewall")).find_map(|host| {
        // The source address of a connection to another network is unknown.
        let last = host.ssh_jump.last().filter(|_| !host.has_own_ssh_host())?;
        let jump = hosts.iter().find(|other| {
            other.address.to_string() == last.host
                || (other.ssh_host.eq_ignore_ascii_case(&last.host) && other.ssh_port == last.port)
        })?;
        (!is_allowed(jump.address)).then_some((host, jump))
    });
    let problem = |(host, jump): (&Host, &Host)| {
        let message = format!(
            "`firewall.ssh_from` does not include {} ({}), the jump host of {}",
            jump.name, jump.address, host.name
        );
        let network = Cidr::new(jump.address, 32);
        inventory
            .problem("HAC-E064", "firewall.ssh_from", message)
            .help(format!("add \"{network}\" to the list"))
    };
    blocked.map(problem).into_iter().collect()
}

/// Warns about rules that an earlier rule makes redundant.
pub(crate) fn redundant_rules(inventory: &Inventory) -> Vec<Problem> {
    let rules = &inventory.firewall.allow;
    let mut problems = Vec::new();
    for (index, rule) in rules.iter().enumerate() {
        let Some(first) = rules[..index].iter().position(|first| covers(first, rule)) else { continue };
        let path = format!("firewall.allow[{index}]");
        let message = format!("port {} is already open to these sources in an earlier rule", rule.port);
        let problem = inventory.problem("HAC-W064", &path, message).warning().help("remove the rule");
        let earlier = inventory.span(&format!("firewall.allow[{first}]"));
        problems.push(problem.also(earlier, "the earlier rule"));
    }
    problems
}

/// Returns true if `first` opens the same port as `rule` to at least the same sources and on at least
/// the same nodes.
fn covers(first: &FirewallAllow, rule: &FirewallAllow) -> bool {
    let within =
        |outer: Cidr, inner: Cidr| outer.contains(inner.network()) && outer.prefix() <= inner.prefix();
    let from = match (first.from, rule.from) {
        (None, _) => true,
        (Some(outer), Some(inner)) => within(outer, inner),
        (Some(outer), None) => outer.prefix() == 0,
    };
    let hosts = first.hosts.is_empty()
        || (!rule.hosts.is_empty() && rule.hosts.iter().all(|host| first.hosts.contains(host)));
    from && hosts && (first.port, first.protocol) == (rule.port, rule.protocol)
}

/// Rejects a firewall rule with `hosts = []`, which selects no node. Omitting `hosts` selects every node.
pub(crate) fn empty_host_lists(inventory: &Inventory) -> Vec<Problem> {
    let path = |index: usize| format!("firewall.allow[{index}].hosts");
    let empty = inventory.firewall.allow.iter().enumerate().filter(|(_, rule)| rule.hosts.is_empty());
    let written = empty.map(|(index, _)| path(index)).filter(|path| inventory.is_written(path));
    let problem = |path: String| {
        let message = format!("`{path}` is empty, so the rule applies to no node");
        inventory
            .problem("HAC-E064", &path, message)
            .help("list the nodes, or remove the line to open the port on every node")
    };
    written.map(problem).collect()
}

/// Rejects each `[[firewall.restrict]]` table that would not have the effect that it states.
pub(crate) fn ineffective_restrictions(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let restrictions = inventory.firewall.restrict.iter().enumerate();
    let problems = restrictions.flat_map(|(index, restriction)| {
        let selectors: Vec<&str> = restriction.nodes.iter().map(|selector| &**selector).collect();
        let mut problems =
            unmatched_selectors(inventory, &format!("firewall.restrict[{index}].nodes"), &selectors);
        problems.extend(unrestrictable_port(inventory, &hosts, index));
        problems
    });
    problems.collect()
}

fn unrestrictable_port(inventory: &Inventory, hosts: &[Host], index: usize) -> Option<Problem> {
    let restrictions = &inventory.firewall.restrict;
    let (port, path) = (restrictions[index].port, format!("firewall.restrict[{index}].port"));
    if let Some(first) = restrictions[..index].iter().position(|earlier| earlier.port == port) {
        let problem = inventory.problem("HAC-E064", &path, format!("port {port} is restricted twice"));
        let earlier = inventory.span(&format!("firewall.restrict[{first}].port"));
        return Some(problem.also(earlier, "the earlier table").help("merge the two tables"));
    }
    let rows = inventory.catalog.ports().filter(|row| row.can_be_restricted());
    let in_use = rows.filter(|row| hosts.iter().any(|host| host.has(row.on)));
    let known: BTreeSet<u16> = in_use.filter_map(|row| inventory.number(row)).collect();
    if known.contains(&port) {
        return None;
    }
    let known: Vec<String> = known.iter().map(u16::to_string).collect();
    let help = format!("use one of {}; `firewall.ssh_from` restricts SSH", known.join(", "));
    let message = format!("port {port} is not a client port of a managed service");
    Some(inventory.problem("HAC-E064", &path, message).help(help))
}
