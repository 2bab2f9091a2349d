//! The arguments and help text of `graph`.

use clap::{Args, ValueEnum};

use crate::project::options::SelectArgs;

/// Print the dependency graph of the components, or the topology.
///
/// Does not connect to any node.
#[derive(Debug, Args)]
pub(crate) struct GraphArgs {
    /// Choose the output format.
    ///
    /// With --json, the output lists the components and the vertices and edges of the step graph.
    #[arg(long, value_name = "FORMAT", default_value = "dot")]
    pub(crate) format: GraphFormat,
    /// Show all steps instead, with the reason for each dependency.
    ///
    /// A typical cluster has hundreds of steps.
    #[arg(long)]
    pub(crate) steps: bool,
    /// Show the nodes instead, with their roles, VIPs and replication.
    #[arg(long, conflicts_with_all = ["steps", "target", "exclude", "on"])]
    pub(crate) topology: bool,
    #[command(flatten)]
    pub(crate) select: SelectArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum GraphFormat {
    /// Graphviz: `hacluster graph | dot -Tsvg`.
    Dot,
    /// Mermaid, for embedding in Markdown.
    Mermaid,
    /// An SVG image.
    Svg,
}
