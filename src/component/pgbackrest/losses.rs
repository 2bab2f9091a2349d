//! The effect of lost hosts on backups and WAL archiving, for `explain faults`.

use crate::component::etcd::checks::is_pair;
use crate::component::patroni::losses::has_primary_without;
use crate::inventory::Inventory;
use crate::report::faults::LossOutcome;

const COMPONENT: &str = "backup";

/// Returns the name of the repository's host, or a description of its bucket.
fn repository(inventory: &Inventory) -> Option<String> {
    if !inventory.hosts().iter().any(|host| host.has(COMPONENT)) {
        return None;
    }
    let text = |path| inventory.setting(path)?.as_str();
    let host = text("backup.host").filter(|_| text("backup.repository") != Some("s3"));
    Some(host.unwrap_or("the S3 bucket").to_owned())
}

/// Returns the effect of losing one host. Every host runs pgBackRest, but all of them depend on one
/// repository.
pub(crate) fn single_loss(inventory: &Inventory) -> Option<LossOutcome> {
    let repository = repository(inventory)?;
    let then = format!("backups and WAL archiving stop if {repository} is lost, and continue otherwise");
    Some(LossOutcome { component: COMPONENT, description: then })
}

pub(crate) fn outcomes_without(inventory: &Inventory, lost: &[&str]) -> Vec<LossOutcome> {
    let Some(repository) = repository(inventory) else { return Vec::new() };
    let description = if lost.contains(&repository.as_str()) {
        format!("no backups, WAL archiving or restores until {repository} returns")
    } else if has_primary_without(inventory, lost) {
        format!("backups and WAL archiving continue to {repository}")
    } else if is_pair(inventory) && inventory.votes().without(lost) > 0 {
        format!("backups and WAL archiving continue to {repository} once the remaining server is the primary")
    } else {
        format!(
            "no new backups are taken because PostgreSQL has no primary; existing backups remain in the repository ({repository})"
        )
    };
    vec![LossOutcome { component: COMPONENT, description }]
}
