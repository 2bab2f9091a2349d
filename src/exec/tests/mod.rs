//! Tests of the executor, and the fixtures that they share. No test connects to a real host.
//!
//! `TestModel` holds the resources and the graph that an inventory and its playbooks expand to.
//! Scheduler tests run a model through `Simulation`, which completes work in a seeded random order
//! and checks the scheduling invariants whenever work starts. End-to-end tests use `TestCluster`,
//! whose two hosts are temporary directories in which the real scripts run, and `FakePatroni` if
//! they need a group.

mod applies;
mod batches;
mod comments;
mod compose;
mod confirm;
mod declared_group;
mod interruption;
mod downloads;
mod failure;
mod gates;
mod handover;
mod fake_host;
mod kill;
mod test_cluster;
mod limits;
mod lint;
mod lock;
mod fake_patroni;
mod disruption_budget;
mod node_down;
mod order;
mod plans;
mod properties;
mod prune;
mod records;
mod rolling;
mod secrets;
mod selection;
mod serial;
mod shell;
mod fast_paths;
mod simulation;
mod spool;
mod journal_sync;
mod stopped_group;
mod config_rollback;
mod unit_rollback;
mod updates;
mod votes;
mod whole_cluster;
mod worker;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, LazyLock};

use petgraph::graph::NodeIndex;

use crate::base::span::Source;
use crate::component::etcd::member::EtcdMember;
use crate::component::k3s::member::K3sMember;
use crate::inventory::{self, Host};
use crate::plan::graph::{Graph, GraphNode};
use crate::plan::prune::{DesiredState, orphaned_resources};
use crate::plan::{ObservedState, Planner, Selection, Selector};
use crate::playbook::expand::{Resource, expand};
use crate::playbook::render::Renderer;
use crate::playbook::{self, Playbook};
use crate::secrets::Secrets;

const TINY: &str = r#"[cluster]
name = "tiny"

[network]
subnet = "10.0.0.0/24"
gateway = "10.0.0.1"

[[node]]
name = "n1"
address = "10.0.0.11"

[[node]]
name = "n2"
address = "10.0.0.12"
roles = ["node_exporter"]

[etcd]
enabled = false

[postgres]
enabled = false

[node_exporter]
hosts = ["n1"]
"#;

/// Returns the secrets that a first run generates.
fn first_secrets() -> Secrets {
    Secrets::generate("tests", 1_790_000_000).unwrap()
}

/// Returns the initial secrets plus those that the templates of the lab's components use.
pub(super) fn secrets() -> Arc<Secrets> {
    Arc::new(first_secrets().with_generated(&["redis", "timescaledb-password"]))
}

/// The hosts, resources and graph that an inventory and its playbooks expand to.
pub(super) struct TestModel {
    pub(super) hosts: Vec<Host>,
    pub(super) resources: Vec<Resource>,
    pub(super) graph: Graph,
    pub(super) playbooks: Vec<Playbook>,
    pub(super) renderer: Renderer,
    pub(super) secrets: Arc<Secrets>,
}

impl TestModel {
    pub(super) fn new(inventory: &str, playbooks: &[Playbook], templates: Option<&Path>) -> Self {
        Self::with_secrets(secrets(), inventory, playbooks, templates)
    }

    /// Builds a `TestModel` with the given secrets, so that two models can render identical files.
    pub(super) fn with_secrets(
        secrets: Arc<Secrets>,
        inventory: &str,
        playbooks: &[Playbook],
        templates: Option<&Path>,
    ) -> Self {
        let renderer = Renderer::new(templates, Some(Arc::clone(&secrets)));
        let inventory = inventory::parse("cluster.toml", inventory.as_bytes()).unwrap();
        let resources = expand(playbooks, &inventory.context(), &renderer).unwrap();
        let graph = Graph::build(&resources, playbooks).unwrap();
        Self { hosts: inventory.hosts(), resources, graph, playbooks: playbooks.to_vec(), renderer, secrets }
    }

    /// Returns the resources and the graph that the lab inventory expands to with the built-in playbooks.
    pub(super) fn lab() -> &'static Self {
        static LAB: LazyLock<TestModel> = LazyLock::new(|| {
            TestModel::new(
                include_str!("../../../inventories/lab.toml"),
                &playbook::built_in().unwrap(),
                None,
            )
        });
        &LAB
    }

    /// Returns a test cluster of two hosts, `n1` and `n2`, that both run `steps`.
    pub(super) fn tiny(steps: &str, templates: Option<&Path>) -> Self {
        let text = format!("[playbook]\nname = \"base\"\ntitle = \"tests\"\non = \"base\"\n{steps}");
        let playbook = playbook::parse(&Source::new("base.toml", text)).unwrap();
        Self::with_secrets(Arc::new(first_secrets()), TINY, &[playbook], templates)
    }

    /// Adds the removals of resources that are in the ledgers but no longer in the playbooks.
    pub(super) fn prune(&mut self, observed: &ObservedState, destroy: bool) {
        let inventory = BTreeMap::new();
        let wanted = DesiredState {
            cluster: "tiny",
            resources: &self.resources,
            playbooks: &self.playbooks,
            inventory: &inventory,
            is_destroying_cluster: false,
        };
        let orphans = orphaned_resources(&wanted, observed.ledgers(), destroy);
        self.resources.extend(orphans);
        self.graph = Graph::build(&self.resources, &self.playbooks).unwrap();
    }

    pub(super) fn planner(&self) -> Planner<'_> {
        Planner {
            resources: &self.resources,
            graph: &self.graph,
            renderer: &self.renderer,
            secrets: Some(&self.secrets),
        }
    }

    /// Returns the selection for the given values of `--target`, `--exclude` and `--on`.
    pub(super) fn select(&self, [target, exclude, on]: [&str; 3]) -> Selection {
        let split = |text: &str| text.split_whitespace().map(str::to_owned).collect();
        let selector = Selector { target: split(target), exclude: split(exclude), on: split(on) };
        let selection = Selection::new(selector, &self.hosts).unwrap();
        selection.check(&self.resources).unwrap();
        selection
    }

    pub(super) fn find(&self, id: &str) -> usize {
        let found = self.resources.iter().position(|resource| resource.id == id);
        found.unwrap_or_else(|| panic!("there is no {id}"))
    }

    pub(super) fn id(&self, index: usize) -> &str {
        &self.resources[index].id
    }

    /// Maps the name of each etcd member to its host.
    pub(super) fn etcd_members(&self) -> BTreeMap<String, String> {
        let member = |resource: &Resource| {
            let member = resource.kind.downcast::<EtcdMember>()?;
            Some((member.name.clone(), resource.hosts[0].clone()))
        };
        self.resources.iter().filter_map(member).collect()
    }

    /// Maps the name of each K3s server to its host. The two names are the same.
    pub(super) fn k3s_servers(&self) -> BTreeMap<String, String> {
        let server = |resource: &Resource| {
            let server = resource.kind.downcast::<K3sMember>()?;
            Some((server.name.clone(), resource.hosts[0].clone()))
        };
        self.resources.iter().filter_map(server).collect()
    }

    /// Returns the resources that must succeed before resource `index` runs, directly or through the
    /// graph's synchronization nodes.
    pub(super) fn hard_dependencies(&self, index: usize) -> Vec<usize> {
        let node = |index| {
            let is_target = |node: &NodeIndex| self.graph.dag[*node] == GraphNode::Resource(index);
            self.graph.dag.node_indices().find(is_target).unwrap()
        };
        let (mut stack, mut found) = (vec![node(index)], Vec::new());
        while let Some(next) = stack.pop() {
            for (from, _) in self.graph.predecessors(next).filter(|(_, edge)| !edge.is_soft) {
                match self.graph.dag[from] {
                    GraphNode::Resource(index) => found.push(index),
                    _ => stack.push(from),
                }
            }
        }
        found
    }
}
