//! Arguments of `kubeconfig`, `bundle`, `graph`, `render` and `explain`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::SelectArgs;
use crate::inventory::{codes, nearest};

/// Print an admin kubeconfig for the Kubernetes cluster.
///
/// The credentials grant full access to the cluster.
#[derive(Debug, Args)]
pub struct KubeconfigArgs {
    /// Write to this file instead, readable only by you.
    #[arg(short, long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Merge into $KUBECONFIG or ~/.kube/config.
    #[arg(long, conflicts_with = "out")]
    pub merge: bool,
    /// Set the context name [default: the cluster name].
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
}

/// Record the checksums of the declared versions in cluster.lock.
///
/// Fetches the vendors' checksum files over HTTPS. Existing entries are never changed. Does not connect to
/// any node.
#[derive(Debug, Args)]
pub struct PinArgs {
    /// Pin only for this architecture, as printed by `uname -m`.
    #[arg(long, value_name = "ARCH", value_parser = ["x86_64", "aarch64"])]
    pub arch: Option<String>,
}

/// Download files and container images for air-gapped nodes.
///
/// Downloads the pinned versions. Does not connect to any node.
#[derive(Debug, Args)]
pub struct BundleArgs {
    /// The output directory; `apply` reads `bundle` next to the inventory.
    #[arg(value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Download only for this architecture, as printed by `uname -m`.
    #[arg(long, value_name = "ARCH", value_parser = ["x86_64", "aarch64"])]
    pub arch: Option<String>,
}

/// Print the dependency graph of the components, or the topology.
///
/// Does not connect to any node.
#[derive(Debug, Args)]
pub struct GraphArgs {
    /// Choose the output format.
    ///
    /// With --json, the output lists the components and the vertices and edges of the step graph.
    #[arg(long, value_name = "FORMAT", default_value = "dot")]
    pub format: GraphFormat,
    /// Show all steps instead, with the reason for each dependency.
    ///
    /// A typical cluster has hundreds of steps.
    #[arg(long)]
    pub steps: bool,
    /// Show the nodes instead, with their roles, VIPs and replication.
    #[arg(long, conflicts_with_all = ["steps", "target", "exclude", "on"])]
    pub topology: bool,
    #[command(flatten)]
    pub select: SelectArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum GraphFormat {
    /// Graphviz: `hacluster graph | dot -Tsvg`.
    Dot,
    /// Mermaid, for embedding in Markdown.
    Mermaid,
    /// An SVG image.
    Svg,
}

/// Render a template for one node, with secrets redacted.
///
/// Connects to the node only if the template uses its facts.
#[derive(Debug, Args)]
pub struct RenderArgs {
    /// Name of the template, such as `etcd/member.env.j2`.
    #[arg(required_unless_present = "probe")]
    pub template: Option<String>,
    /// Print the script that `plan` uses to probe this node instead.
    #[arg(long, value_name = "NODE", conflicts_with_all = ["template", "host"])]
    pub probe: Option<String>,
    /// Render the template for this node.
    #[arg(long, value_name = "NODE", required_unless_present = "probe")]
    pub host: Option<String>,
}

/// Explain fault tolerance, tuning, an error code or an inventory key.
///
/// Only `explain tuning` connects to the nodes.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    /// `faults`, `data`, `tuning`, an error code, or a table or key of the inventory.
    ///
    /// `faults` shows which failures the cluster survives, how it recovers and how long that takes.
    /// `data` lists every data store with its nodes, copies, backup and possible loss.
    /// `tuning` shows each node's memory budget and how its PostgreSQL parameters are derived. A
    /// code such as `HAC-E035` shows the rule behind an error or warning. A table or key such as
    /// `postgres.port` shows its purpose, type and default.
    #[arg(value_parser = parse_topic)]
    pub topic: Topic,
    /// With `faults`: show the effect of losing these nodes, such as node1,nas.
    ///
    /// A failure domain, such as `site=office`, stands for all its nodes.
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    pub without: Vec<String>,
    /// With `faults`: also write this HTML file, readable only by you.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Topic {
    /// The failures that the cluster survives.
    Faults,
    /// The data stores and their protection.
    Data,
    /// The derivation of the PostgreSQL parameters.
    Tuning,
    /// An error or warning code, and its description.
    Code(&'static str, &'static str),
    /// A table or key of the inventory. It is validated later, because playbooks can add tables.
    Key(String),
}

fn parse_topic(text: &str) -> Result<Topic, String> {
    if text == "faults" {
        return Ok(Topic::Faults);
    }
    if text == "data" {
        return Ok(Topic::Data);
    }
    if text == "tuning" {
        return Ok(Topic::Tuning);
    }
    let upper = text.to_ascii_uppercase();
    let has_prefix = upper.starts_with("HAC-");
    let code = if has_prefix { upper } else { format!("HAC-{upper}") };
    let known = || codes().map(|(code, _)| code);
    if let Some((code, rule)) = codes().find(|(known, _)| *known == code) {
        return Ok(Topic::Code(code, rule));
    }
    let number = code.trim_start_matches("HAC-").trim_start_matches(['E', 'W']);
    if !has_prefix && number.parse::<u32>().is_err() {
        return Ok(Topic::Key(text.to_owned()));
    }
    let near = nearest(&code, known()).unwrap_or("HAC-E001");
    Err(format!("expected `faults` or a known error code, such as {near}"))
}
