//! Links runtime failures to the inventory and playbook lines that caused them.

use std::collections::BTreeMap;

use super::inputs::referenced_inventory_keys;
use crate::base::printed_command::HACLUSTER;
use crate::exec::RunSummary;
use crate::inventory::Host;
use crate::inventory::Inventory;
use crate::inventory::product::proxmox::Guest;
use crate::plan::{Unreachable, UnreachableKind};
use crate::project::cluster::Cluster;
use crate::report::error::Failure;
use crate::report::problems::{format_location, quote_location};
use crate::workspace::Workspace;

/// The maximum number of inventory lines quoted for one failed step.
const MAX_QUOTED_LINES: usize = 3;

/// Attaches to each unreachable host the inventory lines used to connect to it.
pub(crate) fn annotate_unreachable(cluster: &Cluster, hosts: &mut BTreeMap<String, Unreachable>) {
    for (host, error) in hosts {
        for line in connection_lines(cluster, host, error.kind) {
            error.why = format!("{}\n{line}", error.why);
        }
        if error.kind == UnreachableKind::Silent && is_managed_nas_guest(&cluster.hosts, host) {
            error.why.push_str(&format!(
                "\nthis node runs on TrueNAS; run `{HACLUSTER} apply` to create or start it"
            ));
        }
        let is_container = Guest::all(&cluster.inventory).iter().any(|guest| *guest.node.name == **host);
        if is_container && matches!(error.kind, UnreachableKind::Silent | UnreachableKind::NoRoute) {
            error
                .why
                .push_str(&format!("\nthis node is a container; `{HACLUSTER} apply` creates or starts it"));
        }
    }
}

/// Returns whether `host` is the machine that hacluster creates on TrueNAS.
fn is_managed_nas_guest(hosts: &[Host], host: &str) -> bool {
    hosts.iter().any(Host::is_truenas) && hosts.iter().any(|known| known.is_nas && known.name == host)
}

/// Returns the quoted inventory lines that are relevant to a connection failure of this kind.
pub(crate) fn connection_lines(cluster: &Cluster, host: &str, kind: UnreachableKind) -> Vec<String> {
    // `init` connects before there is an inventory.
    if !cluster.file.exists() {
        let hint = match kind {
            UnreachableKind::Untrusted => return Vec::new(),
            UnreachableKind::Refused | UnreachableKind::NoRoot | UnreachableKind::Unreadable => {
                "to log in as another user, pass --user; to use another key, set IdentityFile in ~/.ssh/config"
            }
            _ => "`init` takes Port, ProxyJump and ConnectTimeout from ~/.ssh/config",
        };
        return vec![hint.to_owned()];
    }
    let uses_jump_host = |known: &Host| known.ssh_jump.iter().any(|jump| jump.to_string() == host);
    // If `host` is not an inventory host, it may be the jump host of an inventory host.
    let behind = || Some((cluster.hosts.iter().position(uses_jump_host)?, UnreachableKind::Behind));
    let own = cluster.hosts.iter().position(|known| known.name == host).map(|index| (index, kind));
    let Some((index, kind)) = own.or_else(behind) else { return Vec::new() };
    let known = &cluster.hosts[index];
    let (table, address) = (&known.path, if known.is_truenas() { "runs_on" } else { "address" });
    let address = if known.has_own_ssh_host() { "ssh_host" } else { address };
    let written = |key: &str| {
        let own = cluster.inventory.written(&format!("{table}.{key}"));
        own.or_else(|| cluster.inventory.written(&format!("ssh.{key}")))
    };
    let keys: &[&str] = match kind {
        UnreachableKind::Silent
        | UnreachableKind::NoRoute
        | UnreachableKind::Untrusted
        | UnreachableKind::Unreadable => &[address],
        UnreachableKind::Behind => &["jump"],
        UnreachableKind::NoRoot => &["user"],
        UnreachableKind::Refused => &["user", "key"],
    };
    let mut locations: Vec<_> = keys.iter().filter_map(|key| written(key)).collect();
    if locations.is_empty() {
        locations.extend(written(address));
    }
    locations.iter().map(quote_location).collect()
}

/// Adds the inventory lines used to connect to `host` as hints.
pub(crate) fn add_connection_hints(
    cluster: &Cluster,
    failure: Failure,
    host: &str,
    kind: UnreachableKind,
) -> Failure {
    connection_lines(cluster, host, kind).into_iter().fold(failure, Failure::hint)
}

/// Adds the inventory line that sets `key` as a hint, if there is one.
pub(crate) fn add_key_hint(inventory: &Inventory, failure: Failure, key: &str) -> Failure {
    match inventory.written(key) {
        Some(location) => failure.hint(quote_location(&location)),
        None => failure,
    }
}

/// Appends to each failed step's error its location in the playbook and the inventory lines that it
/// reads.
pub(crate) fn annotate_failed_steps(workspace: &Workspace, summary: &mut RunSummary) {
    let flat = workspace.flat_inventory();
    // Packages in one apt transaction fail together, so no single step is to blame.
    let all = summary.failed.clone();
    let is_package = |id: &str| id.contains("/package:");
    let failed_together = |id: &str, why: &str| {
        is_package(id) && all.iter().filter(|(other, same)| is_package(other) && same == why).count() > 1
    };
    for (id, why) in &mut summary.failed {
        if failed_together(id, why) {
            continue;
        }
        let Some(index) = workspace.resources.iter().position(|resource| resource.id == *id) else {
            continue;
        };
        let step = &workspace.resources[index].location;
        let mut locations: Vec<String> = referenced_inventory_keys(workspace, index, &flat)
            .iter()
            .filter_map(|key| workspace.inventory.written(key))
            .map(|location| quote_location(&location))
            .collect();
        locations.dedup();
        locations.truncate(MAX_QUOTED_LINES);
        locations.insert(0, format!("{}: the step is defined here", format_location(step)));
        *why = format!("{}\n{}", why.trim_end(), locations.join("\n"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    fn lab() -> Workspace {
        load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into())
    }

    #[test]
    fn an_unreachable_host_quotes_its_inventory_lines() {
        let workspace = lab();
        let quoted = |host: &str, kind| -> Vec<String> {
            let end = |line: &String| line.rsplit_once(".toml:").map_or("", |(_, end)| end).to_owned();
            connection_lines(&workspace, host, kind).iter().map(end).collect()
        };
        assert_eq!(quoted("node2", UnreachableKind::Silent), [r#"24: address = "192.168.15.102""#]);
        assert_eq!(quoted("nas", UnreachableKind::NoRoot), [r#"13: user        = "root""#]);
        let key = r#"15: key         = "~/.cache/hacluster-lab/id_ed25519""#;
        assert_eq!(quoted("nas", UnreachableKind::Refused), [r#"13: user        = "root""#, key]);
        assert_eq!(
            quoted("node1", UnreachableKind::Behind),
            [r#"20: address = "192.168.15.101""#],
            "no jump is written"
        );
        assert_eq!(quoted("stranger", UnreachableKind::Silent), Vec::<String>::new());
    }

    #[test]
    fn a_failed_step_cites_its_playbook_and_inventory_values() {
        let workspace = lab();
        let annotate = |id: &str| {
            let mut summary =
                RunSummary { failed: vec![(id.to_owned(), "no".to_owned())], ..RunSummary::default() };
            annotate_failed_steps(&workspace, &mut summary);
            summary.failed[0].1.clone()
        };
        let message = annotate("node1/file:/etc/patroni/config.yml");
        assert!(message.starts_with("no\nbuilt-in playbooks/patroni.toml:"), "{message}");
        assert!(
            message.contains("lab.toml:") && message.lines().count() <= 2 + MAX_QUOTED_LINES,
            "{message}"
        );
        assert_eq!(annotate("cluster/gate:etcd"), "no");
    }
}
