//! The hint for an IP address in a key that takes the name of a host.

use std::net::Ipv4Addr;

use super::file::Inventory;
use crate::base::fix::Fix;
use crate::base::problem::Problem;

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
