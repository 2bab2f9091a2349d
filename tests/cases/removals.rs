//! The `removals` suite: each case has ledgers and playbooks, and expects the action for each
//! orphaned resource and the order of the removals.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use hacluster::base::span::Source;
use hacluster::inventory;
use hacluster::plan::graph::{Graph, GraphNode};
use hacluster::plan::ledger::{Ledger, flatten};
use hacluster::plan::prune::{DesiredState, orphaned_resources};
use hacluster::playbook::expand::{Resource, expand};
use hacluster::playbook::render::Renderer;
use hacluster::playbook::resource::{Kind, OrphanAction};
use hacluster::playbook::{self, Playbook};
use serde::Deserialize;
use toml::Table;

use super::{Case, toml_string};

/// The default inventory, with the hosts `n1` and `n2` and no database.
const TINY: &str = r#"
cluster = { name = "tiny" }
network = { subnet = "10.0.0.0/24", gateway = "10.0.0.1" }
node = [{ name = "n1", address = "10.0.0.11" }, { name = "n2", address = "10.0.0.12" }]
etcd = { enabled = false }
postgres = { enabled = false }
"#;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RemovalCaseInput {
    /// Whether resources that hold data may be removed too.
    #[serde(default)]
    destroy: bool,
    /// Whether the whole cluster is removed.
    #[serde(default)]
    whole: bool,
    inventory: Option<String>,
    /// The playbooks to use instead of the built-in ones.
    playbooks: Option<BTreeMap<String, String>>,
    /// The ledger of each host. The version, cluster name and salt have defaults.
    ledgers: BTreeMap<String, Table>,
}

impl RemovalCaseInput {
    fn playbooks(&self) -> Vec<Playbook> {
        let Some(own) = &self.playbooks else { return playbook::built_in().unwrap() };
        let parse = |(name, steps): (&String, &String)| {
            let text = format!("[playbook]\nname = {name:?}\ntitle = \"tests\"\non = \"base\"\n{steps}");
            playbook::parse(&Source::new(name.clone(), text)).unwrap()
        };
        own.iter().map(parse).collect()
    }

    fn ledgers(&self) -> BTreeMap<String, Ledger> {
        let read = |(host, table): (&String, &Table)| {
            let mut whole: Table = toml::from_str("version = 2\ncluster = \"tiny\"\nsalt = \"s\"").unwrap();
            whole.extend(["resources", "inventory"].map(|key| (key.to_owned(), Table::new().into())));
            whole.extend(table.clone());
            let text = serde_json::to_string(&whole).unwrap();
            (host.clone(), Ledger::parse(Some(&text)).unwrap())
        };
        self.ledgers.iter().map(read).collect()
    }
}

pub(super) fn render_result(case: &Case) -> String {
    let input: RemovalCaseInput = case.parse_input();
    let inventory = inventory::parse("cluster.toml", input.inventory.as_deref().unwrap_or(TINY).as_bytes());
    let context = inventory.unwrap_or_else(|error| panic!("{}: {error}", case.path.display())).context();
    let playbooks = input.playbooks();
    let mut resources = expand(&playbooks, &context, &Renderer::new(None, None)).unwrap();
    let flat = flatten(&context);
    let (cluster, whole) = ("tiny", input.whole);
    let wanted = DesiredState {
        cluster,
        resources: &resources,
        playbooks: &playbooks,
        inventory: &flat,
        is_destroying_cluster: whole,
    };
    let ledgers = input.ledgers();
    let ledgers = ledgers.iter().map(|(host, ledger)| (host.as_str(), ledger.clone()));
    let orphans = orphaned_resources(&wanted, ledgers, input.destroy);
    resources.extend(orphans);
    let graph = Graph::build(&resources, &playbooks).unwrap();
    let mut out = "[expect]\norder = [\n".to_owned();
    let mut stays = "]\nstays = [\n".to_owned();
    for node in &graph.order {
        let GraphNode::Resource(index) = graph.dag[*node] else { continue };
        describe_resource(&resources[index], input.playbooks.is_some(), &mut out, &mut stays);
    }
    out + &stays + "]\n"
}

/// Appends a line for an orphaned resource to the removal order or to the resources that stay. If
/// the case has its own playbooks, their units are listed in the order too.
fn describe_resource(resource: &Resource, has_own_playbooks: bool, out: &mut String, stays: &mut String) {
    let id = &resource.id;
    let rolls = if resource.rolling { ", one at a time" } else { "" };
    let Kind::Gone(orphan) = &resource.kind else {
        if has_own_playbooks && matches!(resource.kind, Kind::Unit(_)) {
            let _ = writeln!(out, "    {},", toml_string(&format!("{id} is declared")));
        }
        return;
    };
    let _ = match &orphan.action {
        OrphanAction::Remove { also_removed: with } if with.is_empty() => {
            writeln!(out, "    {},", toml_string(&format!("{id} goes{rolls}: {}", orphan.reason)))
        }
        OrphanAction::Remove { also_removed: with } => {
            let with: Vec<&str> = with.iter().map(String::as_str).collect();
            let with = with.join(", ");
            writeln!(
                out,
                "    {},",
                toml_string(&format!("{id} goes{rolls}, beside {with}: {}", orphan.reason))
            )
        }
        OrphanAction::Forget(why) => {
            writeln!(stays, "    {},", toml_string(&format!("{id} is forgotten: {why}")))
        }
        OrphanAction::Keep(why) => writeln!(stays, "    {},", toml_string(&format!("{id} is kept: {why}"))),
    };
}
