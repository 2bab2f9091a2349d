//! The section of `status` that lists the branches.

use serde_json::json;

use super::Branch;
use crate::facts::Needs;
use crate::inventory::Host;
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

pub(crate) fn add_needs(host: &Host, needs: &mut Needs) {
    if host.has("patroni") && host.has("backup") {
        Branch::add_needs(needs);
    }
}

/// A missing base copy is not a problem, because branches then come from the backups.
pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let (mut section, all) = (StatusSection::default(), Branch::all(cluster.facts));
    let (branches, bases): (Vec<_>, Vec<_>) = all.iter().partition(|branch| branch.name.is_some());
    let keepers = cluster.hosts_with_role("branches").filter(|_| cluster.inventory.has_built_in("branches"));
    for host in keepers.filter(|host| cluster.facts.contains_key(&host.name)) {
        let (state, severity) = match bases.iter().find(|base| base.host == host.name) {
            Some(base) if base.is_ready => ("ready", LineSeverity::Normal),
            Some(_) => ("catching up", LineSeverity::Normal),
            None => (
                "missing; `journalctl -u hacluster-branches` on that node has the cause",
                LineSeverity::Warning,
            ),
        };
        section.lines.push(("base copy", format!("{}: {state}", host.name), severity));
    }
    if !branches.is_empty() {
        let names =
            branches.iter().map(|one| format!("{} on {}", one.name.as_deref().unwrap_or_default(), one.host));
        section.lines.push(("branches", names.collect::<Vec<_>>().join(", "), LineSeverity::Normal));
        section.values.insert("branches", json!(branches));
    }
    section
}
