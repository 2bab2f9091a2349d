//! Checks that the removals from every accepted inventory can be put in an order.

use std::collections::BTreeMap;

use hacluster::plan::graph::Graph;
use hacluster::plan::ledger::{Ledger, OwnedResource};
use hacluster::plan::prune::{DesiredState, orphaned_resources};
use hacluster::playbook::expand::{Resource, expand};
use hacluster::playbook::render::Renderer;
use hacluster::playbook::resource::Change;
use hacluster::playbook::{self, Playbook};

use super::factors::Factors;
use super::project::Project;
use super::{map_in_parallel, recorded_choices};

const CLUSTER: &str = "east";

/// Returns the ledgers of new nodes after `resources` have been applied.
fn ledgers(resources: &[Resource]) -> BTreeMap<&str, Ledger> {
    let mut ledgers = BTreeMap::new();
    for resource in resources {
        let Some(owned) = OwnedResource::new(resource, &Change::Create(Vec::new()), None) else { continue };
        for host in &resource.hosts {
            let ledger = ledgers.entry(host.as_str()).or_insert_with(|| Ledger::new(CLUSTER, String::new()));
            ledger.owned.insert(resource.id.to_string(), owned.clone());
        }
    }
    ledgers
}

/// Returns the reason why the change from `old` to `new` has no order, if any. Without `new`, the cluster is destroyed.
fn ordering_error(old: &[Resource], new: &[Resource], playbooks: &[Playbook]) -> Option<String> {
    let desired = DesiredState {
        cluster: CLUSTER,
        resources: new,
        playbooks,
        inventory: &BTreeMap::new(),
        is_destroying_cluster: new.is_empty(),
    };
    let orphans = orphaned_resources(&desired, ledgers(old).into_iter(), true);
    assert!(!orphans.is_empty());
    Graph::build(&[new, &orphans].concat(), playbooks).err().map(|problems| problems.to_string())
}

#[test]
fn every_inventory_can_be_destroyed_and_changed_into_the_next() {
    let (factors, playbooks) = (Factors::load(), playbook::built_in().unwrap());
    let clusters = map_in_parallel(&recorded_choices(&factors), |choice| {
        let inventory = Project::new(&factors, choice).load("cluster.toml").unwrap();
        (
            factors.describe(choice),
            expand(&playbooks, &inventory.context(), &Renderer::new(None, None)).unwrap(),
        )
    });
    let changes = Vec::from_iter(clusters.iter().zip(clusters.iter().cycle().skip(1)));
    let errors = map_in_parallel(&changes, |((old, before), (new, after))| {
        [("nothing", &[][..]), (new, after)].map(|(new, after)| {
            ordering_error(before, after, &playbooks).map(|error| format!("{error}\nfrom {old}\nto {new}"))
        })
    });
    let errors: Vec<String> = errors.into_iter().flatten().flatten().collect();
    assert!(errors.is_empty(), "{}", errors.join("\n\n"));
}
