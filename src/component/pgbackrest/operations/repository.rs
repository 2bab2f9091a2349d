//! The location of the backup repository.

use crate::inventory::Inventory;

/// Returns the host that stores the backups and starts them, if hacluster manages one.
pub(crate) fn repository_host(inventory: &Inventory) -> Option<String> {
    let backup = &inventory.context()["backup"];
    let is_managed = backup["enabled"] == true && backup["repository"] == "tls";
    backup["host"].as_str().filter(|_| is_managed).map(str::to_owned)
}
