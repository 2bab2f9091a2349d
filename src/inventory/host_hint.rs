//! Hints about a rejected value that need the hosts of the inventory: their names and their addresses.

use std::net::Ipv4Addr;

use super::check::free::FreeAddresses;
use super::file::Inventory;
use crate::base::fix::Fix;
use crate::base::problem::Problem;

/// The addresses that `example::value` shows for a machine and for a VIP.
const EXAMPLE_ADDRESSES: [Ipv4Addr; 2] = [Ipv4Addr::new(192, 168, 15, 101), Ipv4Addr::new(192, 168, 15, 200)];

/// Replaces each example address in the fixes of `problems` with a free address of the inventory.
pub(super) fn use_free_addresses(problems: &mut [Problem], inventory: &Inventory) {
    let free = std::cell::LazyCell::new(|| FreeAddresses::new(inventory));
    for problem in problems {
        let (Some(fix), Some(help)) = (&mut problem.fix, &mut problem.help) else { continue };
        let is_shown = |address: &Ipv4Addr| fix.text.ends_with(&format!("\"{address}\""));
        let Some(example) = EXAMPLE_ADDRESSES.into_iter().find(is_shown) else { continue };
        let (old, written) = (example.to_string(), inventory.source.text.get(fix.span.clone()));
        if fix.is_exact || written.is_some_and(|text| text.contains(&old)) {
            continue;
        }
        if let Some(address) = free.offer(&fix.span.start.to_string(), example) {
            fix.text = fix.text.replace(&old, &address.to_string());
            *help = help.replace(&old, &address.to_string());
        }
    }
}

/// If `problem` is about an address in a key that takes a host name, suggests that host's name.
pub(super) fn suggest_host_name(mut problem: Problem, inventory: &Inventory) -> Problem {
    let span = problem.location().span;
    let text = inventory.source.text.get(span.clone()).unwrap_or_default();
    let Ok(address) = text.trim_matches(['"', '\'']).parse::<Ipv4Addr>() else { return problem };
    let takes_host = |path: &str| {
        matches!(
            path.rsplit('.').next().and_then(|key| key.split('[').next()),
            Some("host" | "hosts" | "standby" | "servers")
        )
    };
    let entry = inventory.spans.iter().find(|(path, entry)| **entry == span && takes_host(path));
    let Some((path, _)) = entry.filter(|_| problem.code == "HAC-E030") else { return problem };
    problem.message = format!("`{path}` is the address {address}, but it must be the name of a node");
    match inventory.hosts().into_iter().find(|host| host.address == address) {
        Some(host) => {
            let name = format!("{:?}", host.name);
            problem.help(format!("write {name}, the name of that node")).fix(Fix::exact(span, name))
        }
        None => problem.help("add the machine as a [[node]], and use its name here"),
    }
}
