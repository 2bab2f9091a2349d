//! Reports a `PgBouncer` that was paused from its console, and still listens.

use crate::base::printed_command::HACLUSTER;
use crate::base::shell::words;
use crate::facts::Needs;
use crate::inventory::{Host, Inventory};
use crate::report::section::StatusContext;

pub(crate) const PROGRAM: &str = include_str!("paused.pl");

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if let Some(port) = inventory.setting("pgbouncer.port").filter(|_| host.has("pgbouncer")) {
        needs.add_perl_query(PROGRAM, &[port.to_string()]);
    }
}

pub(crate) fn problem(cluster: &StatusContext<'_>, host: &str) -> Option<String> {
    let commands = words(cluster.query_output(host, PROGRAM)?.lines().flat_map(|command| ["-c", command]));
    let port = cluster.inventory.setting("pgbouncer.port").filter(|_| !commands.is_empty())?;
    Some(format!(
        "PgBouncer on {host} is paused; run `{HACLUSTER} exec --on {host} -- runuser -u postgres -- psql -p {port} -U pgbouncer {commands}`"
    ))
}
