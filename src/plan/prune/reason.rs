//! Explains why a ledger entry is no longer declared, as far as the ledger and the configuration
//! show it.

use super::DesiredState;
use crate::plan::ledger::Ledger;

pub(super) fn orphan_reason(
    desired: &DesiredState<'_>,
    host: &str,
    playbook: &str,
    ledger: &Ledger,
) -> String {
    if desired.is_destroying_cluster {
        return "the cluster is being destroyed".to_owned();
    }
    if playbook.is_empty() {
        return "no longer declared".to_owned();
    }
    let Some(found) = desired.playbooks.iter().find(|p| p.name == playbook) else {
        return format!("playbook {playbook} no longer exists");
    };
    if desired.resources_on(host).any(|resource| resource.playbook == playbook) {
        return format!("playbook {playbook} no longer declares it");
    }
    let when = found.when.as_ref().map_or("", |when| when.get_ref().as_str());
    let has_changed = |key: &&String| {
        dotted_names(when).any(|name| name == *key)
            && ledger.inventory.get(*key) != desired.inventory.get(*key)
    };
    let keys: Vec<&str> = ledger.inventory.keys().filter(has_changed).map(String::as_str).collect();
    let why = if keys.is_empty() { String::new() } else { format!(": {} changed", keys.join(", ")) };
    format!("playbook {playbook} no longer applies to this node{why}")
}

/// Returns the dotted names that occur in an expression.
fn dotted_names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == '.'))
}
