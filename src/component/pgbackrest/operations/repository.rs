//! The location of the backup repository, and the upgrade of its stanza.

use std::time::Duration;

use crate::base::shell::words;
use crate::exec::LockedHosts;
use crate::inventory::Inventory;
use crate::project::cluster::Cluster;
use crate::report::ui::Ui;

/// Returns the host that stores the backups and starts them, if hacluster manages one.
pub(crate) fn repository_host(inventory: &Inventory) -> Option<String> {
    let backup = &inventory.context()["backup"];
    let is_managed = backup["enabled"] == true && backup["repository"] == "tls";
    backup["host"].as_str().filter(|_| is_managed).map(str::to_owned)
}

/// Makes the stanza accept WAL from the inventory's data directory on `primary`, and keeps the old backups. A failure
/// is only printed, because PostgreSQL must run regardless.
pub(crate) async fn upgrade_stanza(ui: &Ui, cluster: &Cluster, hosts: &LockedHosts, primary: &str) {
    let context = cluster.inventory.context();
    let words = words([cluster.name(), primary, context["postgres"]["data"].as_str().unwrap_or_default()]);
    let script = format!(
        "[ ! -x /etc/pgbackrest/backup ] || runuser -u postgres -- /etc/pgbackrest/backup upgraded {words}"
    );
    for host in cluster.names_with_role("backup") {
        if let Err(error) = hosts.run_checked(host, &script, Duration::from_mins(10)).await {
            ui.print_error(&format!("{error}\nBackups will fail until you run this on that node: {script}"));
        }
    }
}
