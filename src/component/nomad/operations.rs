//! Draining of a Nomad client before a reboot.

use super::job::PROGRAM;
use crate::inventory::{Host, Inventory};
use crate::resource::Script;

/// Returns the script that moves the allocations off `host`, if the host is a client.
pub(crate) fn drain_script(inventory: &Inventory, host: &Host) -> Option<Script> {
    is_client(inventory, host).then(|| Script::new(format!("{PROGRAM} drain")))
}

/// Returns the script that ends the drain, if `host` is a client.
pub(crate) fn undrain_script(inventory: &Inventory, host: &Host) -> Option<Script> {
    is_client(inventory, host).then(|| Script::new(format!("{PROGRAM} undrain")))
}

fn is_client(inventory: &Inventory, host: &Host) -> bool {
    inventory.has_built_in("nomad") && host.has("nomad") && host.has("docker")
}
