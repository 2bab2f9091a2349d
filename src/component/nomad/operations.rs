//! Draining of a Nomad client before its node goes down.

use super::job::PROGRAM;
use crate::inventory::{Host, Inventory};
use crate::playbook::resource::Script;

/// Returns the script that moves the allocations off `host`, if the host is a client.
pub(crate) fn drain_script(inventory: &Inventory, host: &Host) -> Option<Script> {
    is_client(inventory, host).then(|| while_running("drain"))
}

/// Returns the script that ends the drain, if `host` is a client.
pub(crate) fn undrain_script(inventory: &Inventory, host: &Host) -> Option<Script> {
    is_client(inventory, host).then(|| while_running("undrain"))
}

/// Returns a script that skips `command` if the agent is stopped. The agent's unit drains the client when it
/// stops, and ends the drain when it starts.
fn while_running(command: &str) -> Script {
    Script::new(format!("! systemctl -q is-active nomad.service || {PROGRAM} {command}"))
}

pub(crate) fn is_client(inventory: &Inventory, host: &Host) -> bool {
    inventory.has_built_in("nomad") && host.has("nomad") && host.has("docker")
}
