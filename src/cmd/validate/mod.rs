//! The `validate` command. It does not connect to any node or decrypt the secrets.

pub(crate) mod tolerance_warning;

use clap::Args;
use serde_json::json;

use crate::base::problem::{Problem, Problems};
use crate::connection::local_files;
use crate::inventory::{Host, Votes};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure};
use crate::report::problems;
use crate::report::text::pluralize;
use crate::report::ui::Ui;
use crate::workspace::checks::{overrides, version_pins};
use crate::workspace::{Workspace, deprecations, outputs, preview};

/// Check the inventory, playbooks and templates.
///
/// Does not connect to any node.
#[derive(Debug, Args)]
pub(crate) struct ValidateArgs {}

pub(super) fn run(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let (workspace, mut problems) = Workspace::examine(globals, SecretsAccess::Skip)?;
    problems.extend(further_problems(&workspace));
    problems.retain(|problem| !workspace.inventory.acknowledges(problem));
    let warnings = Problems::check(problems)?;
    show_warnings(ui, &workspace, &warnings)?;
    let votes = workspace.inventory.votes();
    let (hosts, resources) = (workspace.hosts.len(), workspace.resources.len());
    ui.json(&json!({
        "type": "valid",
        "cluster": workspace.name(),
        "hosts": hosts,
        "nodes": workspace.hosts.iter().map(node).collect::<Vec<_>>(),
        "ssh_key": workspace.inventory.ssh.key,
        "resources": resources,
        "votes": votes.layout(),
        "voters": votes.hosts,
        "quorum": votes.quorum(),
        "tolerated": votes.tolerated(),
    }))?;
    if ui.is_quiet() {
        return Ok(Exit::Clean);
    }
    for line in workspace.custom_playbook_notes() {
        ui.print(&format!("{line}."))?;
    }
    let valid = ui.paint().green("valid");
    ui.print(&format!(
        "{}: {valid}. {}, {}{}.",
        workspace.name(),
        pluralize(hosts, "node"),
        pluralize(resources, "resource"),
        describe_votes(&votes)
    ))?;
    Ok(Exit::Clean)
}

fn node(host: &Host) -> serde_json::Value {
    json!({ "name": host.name, "address": host.address, "subnet": host.subnet, "is_nas": host.is_nas, "roles": host.roles })
}

/// Returns the problems that loading the files does not find.
fn further_problems(workspace: &Workspace) -> Vec<Problem> {
    [
        local_files::ssh_file_problems(workspace),
        workspace.undefined_secret_problems(),
        preview::template_problems(workspace),
        outputs::output_problems(workspace),
        overrides::errors(workspace),
        version_pins::lock_problems(workspace, &workspace.resources, true),
        workspace.input_problems(),
        workspace.warnings(),
    ]
    .concat()
}

/// Prints the warnings about the inventory and the playbooks.
pub(super) fn warn(ui: &Ui, workspace: &Workspace) -> Result<(), Failure> {
    show_warnings(ui, workspace, &workspace.warnings())
}

fn show_warnings(ui: &Ui, workspace: &Workspace, warnings: &[Problem]) -> Result<(), Failure> {
    deprecations::print_for_files(ui, workspace);
    for warning in warnings {
        ui.json(&problems::json(warning))?;
    }
    if let Some(Problem { code, .. }) = warnings.first() {
        ui.note(&problems::text(warnings, ui.error_paint()));
        ui.note(&format!(
            "hint: to accept a warning, add its code to [cluster]: acknowledged_warnings = [{code:?}]"
        ));
    }
    tolerance_warning::warn_if_reduced(ui, workspace)
}

/// Describes the etcd votes for the summary line, as in
/// `, votes 1,1,1,2 (quorum 3): can lose any 2 nodes, or nas`.
pub(super) fn describe_votes(votes: &Votes) -> String {
    if votes.total() == 0 {
        return String::new();
    }
    let tolerated = votes.tolerated();
    let lose = if tolerated.is_empty() {
        "cannot lose any node".to_owned()
    } else {
        format!("can lose {}", tolerated.join(", or "))
    };
    format!(", votes {} (quorum {}): {lose}", votes.layout(), votes.quorum())
}
