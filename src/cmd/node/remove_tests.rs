//! Tests of `node remove`: the pending changes that it lists, and its model of a node that the inventory lacks.

use std::collections::BTreeSet;
use std::path::Path;

use super::*;
use crate::cmd::tests::{TestProject, converged_sections, fake_host_with, load_workspace, quiet_ui};
use crate::facts::Facts;
use crate::health;
use crate::plan::ledger::{Ledger, OwnedResource};
use crate::playbook::resource::Change;

#[test]
fn other_pending_changes_are_listed() {
    let ids: Vec<String> = (1..=10).map(|number| format!("node1/file:/etc/{number}")).collect();
    assert_eq!(describe_pending_changes(&[]), "");
    let text = describe_pending_changes(&ids);
    assert!(text.starts_with(
        "The following apply also makes these unrelated pending changes:\n  node1/file:/etc/1\n"
    ));
    assert!(text.ends_with("  node1/file:/etc/8\n  and 2 more\n"), "{text}");
}

#[tokio::test]
async fn pending_changes_exclude_the_removed_node() {
    let project = TestProject::new().with_secrets();
    let mut workspace = project.workspace();
    let no_packages = [("packages", "")];
    let host = |name: &str| {
        let fake = fake_host_with(&converged_sections(&workspace, name), &no_packages);
        (name.to_owned(), Arc::new(Connection::Fake(fake)))
    };
    let reached = HostResults { ok: ["n1", "n2"].map(host).into(), failed: BTreeMap::new() };
    assert_eq!(
        unrelated_pending_changes(&quiet_ui(), &mut workspace, "n1", &reached).await.unwrap(),
        ["n2/package:curl", "n2/command:guarded"]
    );
}

/// Returns the ledger that an `apply` of the workspace leaves on `name`.
fn ledger_of(workspace: &Workspace, name: &str) -> Ledger {
    let mut ledger = Ledger { inventory: workspace.flat_inventory(), ..Ledger::new("cold", "salt".into()) };
    for resource in workspace.resources.iter().filter(|resource| resource.host() == Some(name)) {
        ledger.resources.insert(resource.id.to_string(), BTreeMap::new());
        let owned = OwnedResource::new(resource, &Change::Create(Vec::new()), None);
        ledger.owned.extend(owned.map(|owned| (resource.id.to_string(), owned)));
    }
    ledger
}

fn applied_state(workspace: &Workspace) -> ObservedState {
    let facts = |name: &String| {
        let ledger = serde_json::to_string(&ledger_of(workspace, name)).ok();
        (name.clone(), Facts { ledger, ..Facts::default() })
    };
    ObservedState::new(workspace.hosts.iter().map(|host| facts(&host.name)).collect(), BTreeMap::new(), 1)
}

/// Returns what the removal of `name` depends on: its units, the probes of its members, and its workloads.
fn removal_inputs(workspace: &Workspace, name: &str) -> impl PartialEq + std::fmt::Debug + use<> {
    let host = workspace.hosts.iter().rfind(|host| host.name == name).unwrap();
    let units: BTreeSet<String> = units_to_stop(workspace, name).into_iter().collect();
    let probes = health::group_needs(workspace).remove(name).unwrap().services;
    let declared: Vec<_> = probes.declared.into_keys().collect();
    let roles = ["redis", "sentinel", "k3s", "k3s_node", "nomad", "docker"].map(|role| host.has(role));
    (units, probes.etcd, probes.patroni, probes.k3s, declared, roles)
}

#[test]
fn a_node_missing_from_the_inventory_is_modelled_on_its_own_ledger() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for file in [
        "inventories/lab.toml",
        "inventories/cold-storage.toml",
        "inventories/app-platform.toml",
        "inventories/three-sites.toml",
    ] {
        let original = load_workspace(root.join(file));
        let observed = applied_state(&original);
        for host in original.hosts.iter().filter(|host| !host.is_hypervisor()) {
            let mut workspace = load_workspace(root.join(file));
            // Another machine takes over the roles in the same edit.
            "replacement".clone_into(&mut workspace.cluster.hosts[host.index].name);
            workspace.add_former_node(&host.name, host.address, &observed).unwrap();
            let name = &host.name;
            assert_eq!(removal_inputs(&workspace, name), removal_inputs(&original, name), "{file}: {name}");
        }
    }
}

/// The first node's name is part of `etcd`, `patroni` and the keys of their resources.
#[test]
fn a_short_node_name_does_not_corrupt_the_units_of_a_missing_node() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("cluster.toml");
    std::fs::write(&file, include_str!("../../../inventories/lab.toml").replace("\"node1\"", "\"t\""))
        .unwrap();
    let mut workspace = load_workspace(file);
    workspace.add_former_node("node9", "192.168.15.109".parse().unwrap(), &ObservedState::default()).unwrap();
    let units = units_to_stop(&workspace, "node9");
    let position = |unit: &str| units.iter().position(|other| other == unit).unwrap();
    assert!(
        ["keepalived.service", "patroni.service", "etcd-patroni@node9.service"].map(position).is_sorted()
    );
    let probes = health::group_needs(&workspace).remove("node9").unwrap().services;
    assert_eq!(probes.etcd["node9"].client_url, "https://192.168.15.109:2479");
}
