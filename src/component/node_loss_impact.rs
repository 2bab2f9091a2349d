//! Describes the loss of each node and failure domain for its alert, from the analysis behind `explain faults`.

use std::collections::{BTreeMap, BTreeSet};

use crate::component::registry::sections::{fault_tolerance, outcomes_without};
use crate::inventory::product::app::DockerApp;
use crate::inventory::{FailureDomain, Host, Inventory};
use crate::report::faults::{FaultsReport, ServicePlacement};
use crate::report::host_loss::HostLossReport;

/// The number of nodes above which second failures are not analysed, because there are too many pairs.
const MAX_NODES_FOR_PAIRS: usize = 12;

pub(super) fn add_variables(inventory: &Inventory, computed: &mut serde_json::Value) {
    if inventory.is_monitored() {
        computed["node_loss_impact"] = serde_json::json!(by_node(inventory));
        computed["domain_loss_impact"] = serde_json::json!(by_domain(inventory));
    }
}

/// Returns, by node name, the effect of losing that node and of losing one more.
fn by_node(inventory: &Inventory) -> BTreeMap<String, String> {
    let hosts = inventory.hosts();
    let faults = fault_tolerance(inventory, placements(inventory, &hosts));
    let effects = |lost: Vec<&str>| effects_of_loss(inventory, &faults, lost);
    let describe = |host: &Host| {
        let now = effects(vec![&host.name]);
        let mut lines = vec![format!("Without {}:", host.name)];
        lines.extend(now.iter().map(|effect| format!("- {effect}")));
        for other in
            hosts.iter().filter(|other| other.name != host.name && hosts.len() <= MAX_NODES_FOR_PAIRS)
        {
            let is_worse = |effect: &String| !now.contains(effect) && !effect.contains(": runs on ");
            let worse: Vec<String> =
                effects(vec![&host.name, &other.name]).into_iter().filter(is_worse).collect();
            let ending = if worse.is_empty() { " no further outage" } else { "" };
            lines.push(format!("If {} fails too:{ending}", other.name));
            lines.extend(worse.iter().map(|effect| format!("- {effect}")));
        }
        (host.name.clone(), lines.join("\n"))
    };
    hosts.iter().map(describe).collect()
}

/// Returns the effect of losing each failure domain, by a name such as `site=fsn`.
fn by_domain(inventory: &Inventory) -> BTreeMap<String, String> {
    let faults = fault_tolerance(inventory, placements(inventory, &inventory.hosts()));
    let describe = |domain: &FailureDomain| {
        let mut lines = vec![format!("Without {domain}:")];
        lines.extend(effects_of_loss(inventory, &faults, domain.host_names()));
        (format!("{}={}", domain.kind, domain.name), lines.join("\n- "))
    };
    inventory.failure_domains().iter().map(describe).collect()
}

/// Returns the effects of losing `next` as well as the nodes that are already `lost`.
pub(crate) fn effects_of_next_loss(inventory: &Inventory, lost: &[&str], next: &str) -> Vec<String> {
    let faults = fault_tolerance(inventory, placements(inventory, &inventory.hosts()));
    let mut effects = effects_of_loss(inventory, &faults, [lost, &[next]].concat());
    effects.retain(|effect| !effect.contains(": runs on "));
    effects
}

fn effects_of_loss(inventory: &Inventory, faults: &FaultsReport, lost: Vec<&str>) -> Vec<String> {
    let report = HostLossReport { faults, outcomes: outcomes_without(inventory, &lost), hosts: lost };
    // A component with a quorum has a second row, in lower case, that only lists its nodes.
    let mut seen = BTreeSet::new();
    let rows = report.rows().into_iter().filter(|[component, _]| seen.insert(component.to_lowercase()));
    let rows = rows.filter(|[_, effect]| effect != "nothing changes");
    rows.map(|[component, effect]| format!("{component}: {effect}")).collect()
}

/// Returns the nodes of each application on Docker, of the Compose projects, and of each component that has a `hosts`
/// setting.
fn placements(inventory: &Inventory, hosts: &[Host]) -> Vec<ServicePlacement> {
    let placement = |component: String, runs_on: &dyn Fn(&Host) -> bool| ServicePlacement {
        component,
        hosts: hosts.iter().filter(|host| runs_on(host)).map(|host| host.name.clone()).collect(),
        is_in_pods: false,
        outcome: String::new(),
    };
    let apps = DockerApp::standalone(inventory);
    let apps = apps.iter().map(|app| placement(format!("app-{}", app.name()), &|host| app.runs_on(host)));
    let names =
        inventory.enabled_components().map(|component| (component.name, inventory.of(component).is_object()));
    let placed = names.filter(|(name, is_single)| *is_single || *name == "compose");
    apps.chain(placed.map(|(name, _)| placement(name.to_owned(), &|host| host.has(name)))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_what_still_works_and_the_cost_of_one_more_failure() {
        let inventory =
            crate::inventory::parse("lab.toml", include_bytes!("../../inventories/lab.toml")).unwrap();
        insta::assert_snapshot!(by_node(&inventory)["node1"]);
    }

    #[test]
    fn names_the_applications_and_projects_that_stop() {
        let text = r#"
node = [{ name = "node1", address = "10.0.0.1" }, { name = "node2", address = "10.0.0.2" }, { name = "node3", address = "10.0.0.3" }]
[cluster]
name = "shop"
[network]
subnet = "10.0.0.0/24"
[vip]
database = "10.0.0.200"
[docker]
[edge]
[coolify]
[[app]]
name = "git"
image = "example.org/git:1"
names = ["git.example.org"]
hosts = ["node3"]
[[compose]]
name = "coolify"
host = "node2"
file = "coolify/compose.yaml.j2"
directories = ["/data/coolify"]
"#;
        let impacts = by_node(&crate::inventory::parse("cluster.toml", text.as_bytes()).unwrap());
        let outage = "\n- app-git: unavailable until node3 returns";
        assert!(impacts["node3"].contains(outage), "{}", impacts["node3"]);
        assert!(impacts["node1"].contains(&format!("If node3 fails too:{outage}")), "{}", impacts["node1"]);
        assert!(
            impacts["node2"].contains("- compose: coolify is down until node2 returns"),
            "{}",
            impacts["node2"]
        );
    }

    #[test]
    fn a_domain_is_assessed_with_all_its_nodes_lost() {
        let text = include_str!("../../inventories/lab.toml")
            .replace(".101\"", ".101\"\nhypervisor = \"pve\"")
            .replace("etcd_members = 2", "etcd_members = 2\nhypervisor = \"pve\"");
        let impacts = by_domain(&crate::inventory::parse("lab.toml", text.as_bytes()).unwrap());
        assert!(impacts["hypervisor=pve"].contains("PostgreSQL: no writes"), "{impacts:?}");
    }
}
