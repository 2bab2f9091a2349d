//! `explain tuning`: probes the hardware of the PostgreSQL nodes, and prints how their settings are derived.

use serde_json::json;

use crate::cmd::runtime::block_on;
use crate::component::postgres::operations::tuning_report::{node_section, shared_section};
use crate::component::postgres::systems::memory::tuned_nodes;
use crate::connection::connect;
use crate::facts::Needs;
use crate::inventory::product::postgres::server::Server;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

pub(super) fn explain_tuning(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let servers = Server::enabled(&workspace.inventory);
    if servers.is_empty() {
        let failure = Failure::new(Reason::Usage, "cannot explain tuning: PostgreSQL is not enabled");
        return Err(failure.hint("add the table [postgres] to the inventory"));
    }
    let needs = Needs::default().on(&workspace.names_with_role("postgres"));
    let observed = block_on(connect::observe_hosts(ui, workspace, &needs))??;
    let nodes = tuned_nodes(&workspace.inventory, &workspace.hosts, &observed.facts);
    let nodes = nodes.iter().map(|(host, node)| node_section(&host.name, node));
    let mut paragraphs = Vec::new();
    for section in servers.iter().map(shared_section).chain(nodes) {
        ui.json(&section.json)?;
        paragraphs.push(section.text);
    }
    for (host, unreachable) in &observed.unreachable {
        ui.json(&json!({ "type": "node_tuning", "host": host, "unreachable": unreachable.why }))?;
        paragraphs.push(format!("{host} is unreachable: {}\n", unreachable.why));
    }
    ui.print(&paragraphs.join("\n"))?;
    Ok(if observed.unreachable.is_empty() { Exit::Clean } else { Exit::Unreachable })
}
