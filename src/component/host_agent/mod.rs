//! Host agents: Python programs that perform the long operations of a command on a PostgreSQL host.
//!
//! An agent's modules are sent over SSH with each command, so nothing is installed on the host. This
//! directory has the modules that all agents share. `connection::host_agent` is the client.

use crate::base::builtin;
use crate::base::shell::{quote, words};

/// Embeds the Python modules `PACKAGE/NAME.py`, relative to the calling file, with their full names.
macro_rules! python_modules {
    ($package:literal: $($name:literal),*) => {
        &[$((concat!($package, ".", $name), include_str!(concat!($package, "/", $name, ".py")))),*]
    };
}
pub(crate) use python_modules;

const SHARED_MODULES: &[(&str, &str)] = &[
    ("host_agent.process", include_str!("process.py")),
    ("host_agent.protocol", include_str!("protocol.py")),
];

/// Returns a command that loads `modules` in order and passes `fields` to `main` of the last module.
/// `fields` is a shell word with JSON. It appears in the process list, so it must not contain secrets.
pub(crate) fn agent_command(modules: &[(&str, &str)], fields: &str) -> String {
    let clients = [("hacluster_clients", builtin::template("python/hacluster_clients.py"))];
    python_command(&[&clients, SHARED_MODULES, modules].concat(), fields)
}

/// Like `agent_command`, for a program that serves no requests and also runs on hosts without PostgreSQL.
pub(crate) fn python_command(modules: &[(&str, &str)], fields: &str) -> String {
    let node_module = ("hacluster_node", builtin::template("python/hacluster_node.py"));
    // Linux limits a single argument to 128 KiB, so each module is a separate argument.
    let modules = std::iter::once(&node_module).chain(modules).flat_map(|(name, source)| [*name, *source]);
    format!("python3 -IB -c {} {fields} {}", quote(include_str!("loader.py")), words(modules))
}
