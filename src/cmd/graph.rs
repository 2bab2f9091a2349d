//! Owns `graph`: the components, or the order of all steps, as a picture's text. Must not
//! contact a host.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use petgraph::dot::{Config, Dot};
use petgraph::graph::{DiGraph, EdgeReference, NodeIndex};
use petgraph::visit::EdgeRef as _;
use serde_json::{Value, json};

use super::unlock::Vault;
use super::world::World;
use crate::cli::{Globals, GraphArgs, GraphFormat};
use crate::error::{Exit, Failure, Reason};
use crate::expand::Resource;
use crate::graph::{Component, Edge, Graph, Node};
use crate::report::picture::Picture;
use crate::report::ui::Ui;
use crate::shared::Shared;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &GraphArgs) -> Result<Exit, Failure> {
    let world = World::load(globals, Vault::Shut)?;
    let selection = world.select_with_aliases(ui, &args.select)?;
    world.check_selection(&selection, [])?;
    let asked = |resource: &Resource| resource.hosts.iter().any(|host| selection.covers(resource, host));
    let part = (!selection.is_whole()).then(|| world.graph.below(|index| asked(&world.resources[index])));
    let graph = part.as_ref().unwrap_or(&world.graph);
    let steps: BTreeSet<usize> = graph.resources().collect();
    let components = world.components(|index| steps.contains(&index));
    ui.json(&json(graph, &world.resources, &components))?;
    let picture = Picture::new(&components);
    let text = match (args.format, args.steps) {
        (GraphFormat::Dot, true) => dot(graph, &world.resources),
        (GraphFormat::Mermaid, true) => mermaid(graph, &world.resources),
        (GraphFormat::Svg, true) => return Err(too_many()),
        (GraphFormat::Dot, false) => picture.dot(),
        (GraphFormat::Mermaid, false) => picture.mermaid(),
        (GraphFormat::Svg, false) => picture.svg()?,
    };
    ui.say(&text)?;
    Ok(Exit::Clean)
}

fn too_many() -> Failure {
    Failure::new(Reason::Usage, "the steps are too many for hacluster to draw them")
        .hint("leave out --steps, or run `hacluster graph --steps | dot -Tsvg`")
}

/// Dashed edges wait for an end of any kind, the others for success.
fn dot(graph: &Graph, resources: &[Resource]) -> String {
    let edge = |edge: &Edge| {
        let style = if edge.soft { ", style=dashed" } else { "" };
        format!("label={:?}{style}", edge.why)
    };
    let config = [Config::NodeNoLabel, Config::EdgeNoLabel, Config::RankDir(petgraph::dot::RankDir::LR)];
    let node = |index: NodeIndex, node: &Node| {
        let shape = if matches!(node, Node::Resource(_)) { "box" } else { "ellipse" };
        format!("label={:?}, shape={shape}", graph.label(index, resources))
    };
    let edges = |_: &DiGraph<_, _>, reference: EdgeReference<'_, Shared<Edge>>| edge(reference.weight());
    let nodes = |_: &DiGraph<_, _>, (index, of): (NodeIndex, &Node)| node(index, of);
    let dot = Dot::with_attr_getters(&graph.dag, &config, &edges, &nodes);
    format!("{dot:?}")
}

/// The same for programs: nodes by their number, in an order in which they can run.
fn json(graph: &Graph, resources: &[Resource], components: &[Component]) -> Value {
    let node = |node: &NodeIndex| json!({ "id": node.index(), "label": graph.label(*node, resources) });
    let edge = |edge: EdgeReference<'_, Shared<Edge>>| {
        let Edge { why, soft, .. } = **edge.weight();
        json!({ "from": edge.source().index(), "to": edge.target().index(), "why": why, "soft": soft })
    };
    let edges: Vec<Value> = graph.dag.edge_references().map(edge).collect();
    let nodes: Vec<Value> = graph.order.iter().map(node).collect();
    json!({ "type": "graph", "components": components, "nodes": nodes, "edges": edges })
}

fn mermaid(graph: &Graph, resources: &[Resource]) -> String {
    let mut text = String::from("flowchart LR\n");
    for node in &graph.order {
        let label = graph.label(*node, resources).replace('"', "#quot;");
        let _ = match graph.dag[*node] {
            Node::Resource(_) => writeln!(text, "  n{}[\"{label}\"]", node.index()),
            _ => writeln!(text, "  n{}([\"{label}\"])", node.index()),
        };
    }
    for edge in graph.dag.edge_references() {
        let (from, to, why) = (edge.source().index(), edge.target().index(), edge.weight().why);
        let why = why.replace('`', "'");
        let arrow = if edge.weight().soft { "-.->" } else { "-->" };
        let _ = writeln!(text, "  n{from} {arrow}|\"{why}\"| n{to}");
    }
    text
}
