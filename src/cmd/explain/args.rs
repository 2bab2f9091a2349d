//! The arguments and help text of `explain`.

use std::path::PathBuf;

use clap::Args;

use crate::inventory::{codes, nearest};

/// Explain faults, ports, tuning, an error code or an inventory key.
///
/// Only `explain tuning` and `explain data` connect to the nodes.
#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// `faults`, `data`, `ports`, `tuning`, an error code, or a table or key of the inventory.
    ///
    /// `faults` shows which failures the cluster survives, how it recovers and how long that takes.
    /// `data` lists every data store with its nodes, copies, backup and possible loss, and unlogged tables.
    /// `ports` lists every listening port, who may reach it and how it authenticates clients.
    /// `tuning` shows each node's memory budget and how its PostgreSQL parameters are derived. A
    /// code such as `HAC-E035` shows the rule behind an error or warning. A table or key such as
    /// `postgres.port` shows its purpose, type and default.
    #[arg(value_parser = parse_topic)]
    pub(crate) topic: Topic,
    /// With `faults`: show the effect of losing these nodes, such as node1,nas.
    ///
    /// A failure domain, such as `site=office`, stands for all its nodes.
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    pub(crate) without: Vec<String>,
    /// With `faults`: also write this HTML file, readable only by you.
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Topic {
    /// The failures that the cluster survives.
    Faults,
    /// The data stores and their protection.
    Data,
    /// The listening ports and their protection.
    Ports,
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
    if text == "ports" {
        return Ok(Topic::Ports);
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
