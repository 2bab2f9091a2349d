//! Owns `validate`. Must not contact a host, nor open what is encrypted.

use serde_json::json;

use super::unlock::SecretsAccess;
use super::world::World;
use super::{local_files, tolerance_warning};
use crate::cli::Globals;
use crate::error::{Exit, Failure};
use crate::inventory::Votes;
use crate::problem::Problems;
use crate::report::problems;
use crate::report::ui::Ui;

pub(super) fn run(ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
    let (world, mut problems) = World::examine(globals, SecretsAccess::Skip)?;
    problems.extend(local_files::ssh_file_problems(&world));
    problems.extend(world.undefined_secret_problems());
    if !problems.is_empty() {
        problems.extend(world.warnings());
    }
    Problems::check(problems)?;
    warn(ui, &world)?;
    let votes = world.inventory.votes();
    let (hosts, resources) = (world.hosts.len(), world.resources.len());
    ui.json(&json!({
        "type": "valid",
        "cluster": world.name(),
        "hosts": hosts,
        "resources": resources,
        "votes": votes.layout(),
        "quorum": votes.quorum(),
        "tolerated": votes.tolerated(),
    }))?;
    if ui.is_quiet() {
        return Ok(Exit::Clean);
    }
    for line in world.own_playbooks() {
        ui.print(&format!("{line}."))?;
    }
    let valid = ui.paint().green("valid");
    ui.print(&format!("{}: {valid}. {hosts} hosts, {resources} resources{}.", world.name(), words(&votes)))?;
    Ok(Exit::Clean)
}

/// What is worth a word and no error.
pub(super) fn warn(ui: &Ui, world: &World) -> Result<(), Failure> {
    let warnings = world.warnings();
    for warning in &warnings {
        ui.json(&problems::json(warning))?;
    }
    if !warnings.is_empty() {
        ui.note(&problems::text(&warnings, ui.error_paint()));
    }
    tolerance_warning::warn_if_reduced(ui, world)
}

/// `, votes 1,1,1,2 (quorum 3): can lose any 2 nodes, or nas`
pub(super) fn words(votes: &Votes) -> String {
    if votes.total() == 0 {
        return String::new();
    }
    let tolerated = votes.tolerated();
    let lose = if tolerated.is_empty() {
        "cannot lose any host".to_owned()
    } else {
        format!("can lose {}", tolerated.join(", or "))
    };
    format!(", votes {} (quorum {}): {lose}", votes.layout(), votes.quorum())
}
