//! The `explain` command, which describes error codes, inventory keys and the cluster's fault
//! tolerance, data, ports and tuning. Only `explain tuning` and `explain data` connect to hosts.

mod data;
pub(crate) mod keys;
mod ports;
mod tuning;
pub(crate) mod args;

use serde_json::json;

use super::html_file;
use crate::cmd::explain::args::{ExplainArgs, Topic};
use crate::component::registry::sections::{self, outcomes_without};
use crate::health::services;
use crate::inventory::Host;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::faults::FaultsReport;
use crate::report::host_loss::HostLossReport;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

pub(super) fn run(ui: &Ui, globals: &Globals, args: &ExplainArgs) -> Result<Exit, Failure> {
    if (args.html.is_some() || !args.without.is_empty()) && args.topic != Topic::Faults {
        let failure = Failure::new(Reason::Usage, "--html and --without require `explain faults`");
        return Err(failure.hint("omit these options, or run `hacluster explain faults`"));
    }
    if let Topic::Key(word) = &args.topic {
        return keys::explain_key_or_table(ui, globals, word);
    }
    if let Topic::Code(code, rule) = args.topic {
        ui.json(&json!({ "type": "code", "code": code, "description": rule }))?;
        ui.print(&format!("{code}: {rule}\n"))?;
        return Ok(Exit::Clean);
    }
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    if args.topic == Topic::Data {
        // A user's playbook can also have a table of this name.
        if workspace.inventory.declares("data") {
            keys::explain_key_or_table(ui, globals, "data")?;
        }
        return data::explain_data(ui, &workspace);
    }
    if args.topic == Topic::Ports {
        if workspace.inventory.declares("ports") {
            keys::explain_key_or_table(ui, globals, "ports")?;
        }
        return ports::explain_ports(ui, &workspace);
    }
    if args.topic == Topic::Tuning {
        return tuning::explain_tuning(ui, &workspace);
    }
    let faults = fault_tolerance(&workspace);
    if !args.without.is_empty() {
        return explain_host_loss(ui, &workspace, &faults, &args.without);
    }
    if let Some(path) = &args.html {
        html_file::write_html(&faults.html(&html_file::current_time_text())?, path)?;
    }
    for line in faults.json() {
        ui.json(&line)?;
    }
    ui.print(&faults.text(ui.paint()))?;
    Ok(Exit::Clean)
}

fn fault_tolerance(workspace: &Workspace) -> FaultsReport {
    sections::fault_tolerance(&workspace.inventory, services::placements(workspace))
}

/// Resolves the values of `--without`, each a node or a failure domain such as `site=fsn`, to nodes. A
/// machine takes its guests with it.
fn resolve_lost_nodes<'a>(
    hosts: &'a [Host],
    faults: &'a FaultsReport,
    names: &[String],
) -> Result<Vec<&'a str>, Failure> {
    let fails_with = |machine: &Host, host: &Host| {
        host.name == machine.name
            || (machine.is_truenas() && host.is_nas)
            || host.failure_domains.get("hypervisor") == Some(&machine.name)
    };
    let names_lost_with =
        |machine| hosts.iter().filter(move |host| fails_with(machine, host)).map(|host| host.name.as_str());
    let nodes = hosts.iter().map(|machine| (machine.name.clone(), names_lost_with(machine).collect()));
    let domains = faults.domains.iter().map(|loss| &loss.domain);
    let domains = domains.map(|domain| (format!("{}={}", domain.kind, domain.name), domain.host_names()));
    let known: Vec<(String, Vec<&str>)> = nodes.chain(domains).collect();
    let mut lost = Vec::new();
    for name in names {
        let Some((_, members)) = known.iter().find(|(known, _)| known == name) else {
            let is_domain = name.contains('=');
            let noun = if is_domain { "failure domain" } else { "node" };
            let similar = known.iter().map(|(name, _)| name.as_str());
            let similar: Vec<&str> = similar.filter(|name| name.contains('=') == is_domain).collect();
            let choices = if similar.is_empty() { "none".to_owned() } else { similar.join(", ") };
            let failure = Failure::new(Reason::Usage, format!("the inventory has no {noun} \"{name}\""));
            return Err(failure.hint(format!("known {noun}s: {choices}")));
        };
        for host in members {
            if !lost.contains(host) {
                lost.push(*host);
            }
        }
    }
    Ok(lost)
}

/// Prints what happens to each component if the hosts in `names` are lost.
fn explain_host_loss(
    ui: &Ui,
    cluster: &Cluster,
    faults: &FaultsReport,
    names: &[String],
) -> Result<Exit, Failure> {
    let hosts = resolve_lost_nodes(&cluster.hosts, faults, names)?;
    let report = HostLossReport { faults, outcomes: outcomes_without(&cluster.inventory, &hosts), hosts };
    for line in report.json() {
        ui.json(&line)?;
    }
    ui.print(&report.text())?;
    Ok(Exit::Clean)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    /// Checks the outcome of losing each subset of hosts against an independent count of the remaining votes.
    #[test]
    fn outcome_of_every_host_loss_follows_the_quorum() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, include_str!("../../../inventories/lab.toml")).unwrap();
        let workspace = load_workspace(file);
        let faults = fault_tolerance(&workspace);
        let votes = [("node1", 1), ("node2", 1), ("node3", 1), ("nas", 2)];
        for set in 1..16_usize {
            let is_lost = |at: usize| set & (1 << at) != 0;
            let hosts: Vec<&str> = (0..4).filter(|at| is_lost(*at)).map(|at| votes[at].0).collect();
            let left: i32 = (0..4).filter(|at| !is_lost(*at)).map(|at| votes[at].1).sum();
            let outcomes = outcomes_without(&workspace.inventory, &hosts);
            let rows = HostLossReport { faults: &faults, hosts: hosts.clone(), outcomes }.json();
            let outcome_of =
                |what: &str| rows.iter().find(|row| row["subject"] == what).unwrap()["outcome"].clone();
            assert_eq!(outcome_of("PostgreSQL") == "tolerated: writes continue", left >= 3, "{hosts:?}");
            assert_eq!(
                outcome_of("timescaledb") == "nothing changes",
                !hosts.contains(&"node1"),
                "{hosts:?}"
            );
        }
    }
}
