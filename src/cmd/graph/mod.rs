//! The `graph` command, which prints the dependency graph of the components or of all steps. It
//! does not connect to any host.

pub(crate) mod args;
mod topology;

use std::collections::BTreeSet;
use std::fmt::Write as _;

use petgraph::dot::{Config, Dot};
use petgraph::graph::{DiGraph, EdgeReference, NodeIndex};
use petgraph::visit::EdgeRef as _;
use serde_json::{Value, json};

use crate::base::printed_command::HACLUSTER;
use crate::base::shared::Shared;
use crate::cmd::graph::args::{GraphArgs, GraphFormat};
use crate::plan::graph::{ComponentSummary, Edge, Graph, GraphNode};
use crate::playbook::expand::Resource;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::diagram::ComponentDiagram;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &GraphArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    if args.topology {
        return crate::cmd::graph::topology::run(ui, &workspace, args.format);
    }
    let selection = workspace.select_with_aliases(ui, &args.select)?;
    workspace.check_selection(&selection, [])?;
    let is_selected =
        |resource: &Resource| resource.hosts.iter().any(|host| selection.covers(resource, host));
    let subgraph = (!selection.is_everything())
        .then(|| workspace.graph.dependency_subgraph(|index| is_selected(&workspace.resources[index])));
    let graph = subgraph.as_ref().unwrap_or(&workspace.graph);
    let steps: BTreeSet<usize> = graph.resources().collect();
    let components = workspace.components(|index| steps.contains(&index));
    ui.json(&graph_to_json(graph, &workspace.resources, &components))?;
    let picture = ComponentDiagram::new(&components);
    let text = match (args.format, args.steps) {
        (GraphFormat::Dot, true) => steps_to_dot(graph, &workspace.resources),
        (GraphFormat::Mermaid, true) => steps_to_mermaid(graph, &workspace.resources),
        (GraphFormat::Svg, true) => return Err(too_many_steps_error()),
        (GraphFormat::Dot, false) => picture.dot(),
        (GraphFormat::Mermaid, false) => picture.mermaid(),
        (GraphFormat::Svg, false) => picture.svg()?,
    };
    ui.print(&text)?;
    Ok(Exit::Clean)
}

fn too_many_steps_error() -> Failure {
    Failure::new(Reason::Usage, "cannot render the step graph as SVG: too many steps")
        .hint(format!("omit --steps, or run `{HACLUSTER} graph --steps | dot -Tsvg`"))
}

/// Renders the step graph in DOT format. A solid edge requires success; a dashed edge only requires
/// that the earlier step has finished.
fn steps_to_dot(graph: &Graph, resources: &[Resource]) -> String {
    let edge = |edge: &Edge| {
        let style = if edge.is_soft { ", style=dashed" } else { "" };
        format!("label={:?}{style}", edge.why)
    };
    let config = [Config::NodeNoLabel, Config::EdgeNoLabel, Config::RankDir(petgraph::dot::RankDir::LR)];
    let node = |index: NodeIndex, node: &GraphNode| {
        let shape = if matches!(node, GraphNode::Resource(_)) { "box" } else { "ellipse" };
        format!("label={:?}, shape={shape}", graph.label(index, resources))
    };
    let edges = |_: &DiGraph<_, _>, reference: EdgeReference<'_, Shared<Edge>>| edge(reference.weight());
    let nodes = |_: &DiGraph<_, _>, (index, of): (NodeIndex, &GraphNode)| node(index, of);
    let dot = Dot::with_attr_getters(&graph.dag, &config, &edges, &nodes);
    format!("{dot:?}")
}

/// Renders the graph as JSON. Nodes are identified by index and listed in a valid execution order.
fn graph_to_json(graph: &Graph, resources: &[Resource], components: &[ComponentSummary]) -> Value {
    let node = |node: &NodeIndex| json!({ "id": node.index(), "label": graph.label(*node, resources) });
    let edge = |edge: EdgeReference<'_, Shared<Edge>>| {
        let Edge { why, is_soft: soft, .. } = **edge.weight();
        json!({ "from": edge.source().index(), "to": edge.target().index(), "reason": why, "soft": soft })
    };
    let edges: Vec<Value> = graph.dag.edge_references().map(edge).collect();
    let nodes: Vec<Value> = graph.order.iter().map(node).collect();
    json!({ "type": "graph", "components": components, "nodes": nodes, "edges": edges })
}

fn steps_to_mermaid(graph: &Graph, resources: &[Resource]) -> String {
    let mut text = String::from("flowchart LR\n");
    for node in &graph.order {
        let label = graph.label(*node, resources).replace('"', "#quot;");
        let _ = match graph.dag[*node] {
            GraphNode::Resource(_) => writeln!(text, "  n{}[\"{label}\"]", node.index()),
            _ => writeln!(text, "  n{}([\"{label}\"])", node.index()),
        };
    }
    for edge in graph.dag.edge_references() {
        let (from, to, why) = (edge.source().index(), edge.target().index(), edge.weight().why);
        let why = why.replace('`', "'");
        let arrow = if edge.weight().is_soft { "-.->" } else { "-->" };
        let _ = writeln!(text, "  n{from} {arrow}|\"{why}\"| n{to}");
    }
    text
}
