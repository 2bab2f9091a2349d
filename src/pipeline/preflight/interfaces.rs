//! Checks that the network interfaces of the inventory exist on the hosts.

use std::collections::BTreeSet;

use crate::inventory::Host;
use crate::inventory::product::overlay::Overlay;
use crate::plan::{Assessment, ObservedState};
use crate::project::cluster::Cluster;
use crate::report::problems::format_location;

/// Returns a message for each host that has selected changes and lacks its configured network
/// interface.
pub(crate) fn missing_interfaces<'a>(
    cluster: &Cluster,
    observed: &ObservedState,
    chosen: impl Iterator<Item = &'a Assessment>,
) -> Vec<String> {
    let changed_hosts: BTreeSet<&str> = chosen.map(|one| one.host.as_str()).collect();
    let describe_missing = |host: &Host| {
        let configured = host.interface.as_deref().filter(|_| Overlay::of(&cluster.inventory).is_none())?;
        let identity = &observed.facts.get(&host.name)?.identity;
        if identity.interfaces.is_empty() || identity.interfaces.iter().any(|one| one.name == configured) {
            return None;
        }
        let fix = identity.interface_of(&host.address.to_string()).map_or_else(
            || "remove the `interface` setting".to_owned(),
            |own| format!("{} is on {own}, so set interface = \"{own}\" or remove the setting", host.address),
        );
        let keys = [format!("{}.interface", host.path), "network.interface".to_owned()];
        let location = keys.iter().find_map(|path| cluster.inventory.written(path));
        let location = location.map_or_default(|location| format!(" ({})", format_location(&location)));
        Some(format!("{}: network interface {configured} does not exist{location}; {fix}", host.name))
    };
    cluster
        .hosts
        .iter()
        .filter(|host| changed_hosts.contains(host.name.as_str()))
        .filter_map(describe_missing)
        .collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::facts::{Facts, Interface};

    #[test]
    fn a_missing_interface_is_refused_with_a_suggestion() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        let text = include_str!("../../../inventories/lab.toml");
        std::fs::write(&file, text.replace("[network]\n", "[network]\ninterface = \"bond9\"\n")).unwrap();
        let workspace = load_workspace(file);
        let refused = |interface: &str| {
            let mut facts = Facts::default();
            let addresses = vec!["192.168.15.101".into()];
            facts.identity.interfaces = vec![Interface { name: interface.into(), addresses }];
            let observed = ObservedState::new([("node1".to_owned(), facts)].into(), BTreeMap::new(), 1);
            let plan = workspace.planner().plan(&observed).unwrap();
            let message = missing_interfaces(&workspace, &observed, plan.changes()).join("\n");
            message.replace(&format!("{}/", dir.path().display()), "")
        };
        insta::assert_snapshot!(refused("bond0.15"), @r#"node1: network interface bond9 does not exist (cluster.toml:8); 192.168.15.101 is on bond0.15, so set interface = "bond0.15" or remove the setting"#);
        assert_eq!(refused("bond9"), "");
    }
}
