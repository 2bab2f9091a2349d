//! Rules for `[kamal]` that involve other tables.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::destinations::built_in_tables;
use crate::inventory::product::postgres::objects::PostgresInstance;
use crate::inventory::{Inventory, ports};

/// Warns about `ssh.hardened`. Kamal's SSH library has no post-quantum key exchange, and its local registry
/// needs remote port forwarding.
pub(crate) fn hardened_sshd(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.ssh.hardened || !inventory.has_built_in("kamal") {
        return Vec::new();
    }
    let message =
        "Kamal cannot log in to a hardened Debian 13 node, or use its local registry on any hardened node";
    let help = Hint::set("write", "hardened", "false")
        .then("; on Debian 12 or Ubuntu with a remote registry, acknowledge this warning");
    let problem = inventory.problem("HAC-W417", "ssh.hardened", message).warning().help(help);
    vec![problem.also(inventory.span("kamal"), "Kamal is enabled here")]
}

/// Warns if another service has the HTTPS port, which kamal-proxy binds even if it serves no TLS.
pub(crate) fn https_port(inventory: &Inventory) -> Vec<Problem> {
    let Some(kamal) = built_in_tables(inventory, "kamal").pop() else { return Vec::new() };
    let number = if kamal.port("port") == Some(80) { 443 } else { 8443 };
    let problem = inventory.hosts().iter().filter(|host| host.has("kamal")).find_map(|host| {
        // The fixed port 443 comes with a conflict on port 80, which is an error.
        let mut all = ports(inventory, host).into_iter();
        let port = all.find(|port| (port.number, port.protocol) == (number, "tcp") && port.settable)?;
        let message = format!(
            "port {number} ({}) is also the HTTPS port of kamal-proxy on {}",
            port.service, host.name
        );
        Some(inventory.problem("HAC-W421", &port.path, message).warning().help("use another port"))
    });
    problem.into_iter().collect()
}

/// Warns about a database without an owner, whose URLs are for `postgres` and have no password.
pub(crate) fn database_owner(inventory: &Inventory) -> Vec<Problem> {
    let Some(kamal) = built_in_tables(inventory, "kamal").pop() else { return Vec::new() };
    let name = kamal.text("database");
    let index = inventory.postgres.database.iter().position(|database| {
        database.instance == PostgresInstance::Cluster
            && *database.name == *name
            && *database.owner == *"postgres"
    });
    let problem = index.map(|index| {
        let message =
            format!("Kamal's containers cannot log in to \"{name}\", because that database has no owner");
        let problem = inventory.problem("HAC-W422", &format!("postgres.database[{index}].owner"), message);
        let problem = problem.also(inventory.span("kamal.database"), "the client");
        problem.warning().help("set `owner` to the name of a [[postgres.user]]")
    });
    problem.into_iter().collect()
}
