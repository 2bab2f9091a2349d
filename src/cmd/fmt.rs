//! The `fmt` command: formats the inventory and, with `--upgrade`, replaces deprecated names.

use std::path::Path;

use clap::Args;
use serde_json::json;

use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::{Problem, Problems};
use crate::base::replace::replace_file;
use crate::inventory::alias::{Aliases, replay};
use crate::inventory::{Catalog, Inventory, examine, format_inventory};
use crate::playbook::render::Renderer;
use crate::project::options::Globals;
use crate::project::user_files;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::deprecations::playbook_upgrade;

/// Format the inventory.
///
/// Normalizes spacing, quotes and alignment, and preserves comments, order and values. Does not
/// connect to any node.
#[derive(Debug, Args)]
pub(crate) struct FmtArgs {
    /// Write nothing, and exit with 2 if a file would change.
    #[arg(long)]
    pub(crate) check: bool,
    /// Also replace deprecated names.
    ///
    /// This applies to the inventory and to your playbooks and templates.
    #[arg(long)]
    pub(crate) upgrade: bool,
}

/// The prefix of the error codes for invalid TOML. Other errors do not prevent formatting.
const SYNTAX_ERROR_PREFIX: &str = "HAC-E00";

pub(super) fn run(ui: &Ui, globals: &Globals, check: bool, upgrade: bool) -> Result<Exit, Failure> {
    let file = &globals.file;
    let (_, mut problems) = examine(file, Catalog::built_in());
    problems.retain(|problem| problem.code.starts_with(SYNTAX_ERROR_PREFIX));
    Problems::check(problems)?;
    let old = read(file)?;
    let inventory = upgrade.then(|| user_files::inventory(globals)).transpose()?;
    let upgraded =
        inventory.as_ref().map(|inventory| upgraded_inventory(inventory, &old, file)).transpose()?;
    let text = upgraded.as_ref().unwrap_or(&old);
    let new = format_inventory(text);
    let values = |text: &str| toml::from_str::<toml::Table>(text).ok();
    if values(text).is_none() {
        let failure = Failure::new(Reason::Configuration, format!("{} is not valid TOML", file.display()));
        return Err(failure.hint(format!("run `{HACLUSTER} validate` to find the invalid value")));
    }
    if values(text) != values(&new) {
        return Err(failure(file, "cannot be formatted without changing its values: nothing was written"));
    }
    let mut exit = Exit::Clean;
    if let Some(inventory) = &inventory {
        for (path, text) in upgraded_overrides(globals, inventory.aliases())? {
            exit = exit.max(write_upgraded(ui, Path::new(&path), &text, check)?);
        }
    }
    if *text != old {
        return Ok(exit.max(write_upgraded(ui, file, &new, check)?));
    }
    Ok(exit.max(write_formatted(ui, file, &old, &new, check)?))
}

fn write_formatted(ui: &Ui, file: &Path, old: &str, new: &str, check: bool) -> Result<Exit, Failure> {
    let changes = old != new;
    ui.json(&json!({ "type": "layout", "file": file, "changes": changes }))?;
    if !changes {
        ui.print_success(&format!("{} is already formatted.\n", file.display()))?;
        return Ok(Exit::Clean);
    }
    if check {
        ui.print(&format!("{} is not formatted; run `{HACLUSTER} fmt`.", file.display()))?;
        return Ok(Exit::Differs);
    }
    write(file, new)?;
    ui.print_success(&format!("Formatted {}.\n", file.display()))?;
    Ok(Exit::Clean)
}

fn write_upgraded(ui: &Ui, file: &Path, text: &str, check: bool) -> Result<Exit, Failure> {
    ui.json(&json!({ "type": "layout", "file": file, "changes": true }))?;
    if check {
        ui.print(&format!("{} uses deprecated names; run `{HACLUSTER} fmt --upgrade`.", file.display()))?;
        return Ok(Exit::Differs);
    }
    write(file, text)?;
    ui.print_success(&format!("Replaced the deprecated names in {}.\n", file.display()))?;
    Ok(Exit::Clean)
}

/// Returns the inventory text with deprecated names replaced, after checking that its meaning is unchanged.
fn upgraded_inventory(inventory: &Inventory, text: &str, file: &Path) -> Result<String, Failure> {
    let changed = || failure(file, "cannot be upgraded without changing its meaning: nothing was written");
    let is_inherited =
        |warning: &&Problem| warning.location().resolved().source.name != inventory.source().name;
    if let Some(warning) = inventory.deprecations().iter().find(is_inherited) {
        let message = format!("cannot upgrade a base file: {warning}");
        return Err(Failure::new(Reason::Usage, message).hint("edit that line, then run the command again"));
    }
    let text = replay(text, inventory.rewrites()).ok_or_else(changed)?;
    let upgraded = inventory.edited(&text)?;
    if *upgraded == **inventory { Ok(text) } else { Err(changed()) }
}

/// Returns the path and new text of each user playbook or template that the upgrade changes.
fn upgraded_overrides(globals: &Globals, aliases: &Aliases) -> Result<Vec<(String, String)>, Failure> {
    let (playbooks, ..) = user_files::read_playbooks(globals)?;
    let templates = user_files::resolve_dir(globals.templates.as_deref(), &globals.file, "templates")?;
    let renderer = Renderer::new(templates.as_deref(), None);
    let playbooks = playbooks.values().filter(|source| !source.is_built_in);
    let playbooks = playbooks.map(|source| (source.name.clone(), playbook_upgrade(source)));
    let templates = renderer.sources().filter(|(_, source)| !source.is_built_in);
    let templates =
        templates.map(|(_, source)| (source.name.clone(), crate::inventory::alias::Upgrade::default()));
    let mut changed = Vec::new();
    for (name, upgrade) in playbooks.chain(templates) {
        Problems::check(upgrade.errors)?;
        let old = read(Path::new(&name))?;
        let mut new =
            replay(&old, &upgrade.rewrites).ok_or_else(|| failure(Path::new(&name), "is not valid TOML"))?;
        for found in aliases.variable_uses(&new).into_iter().rev() {
            new.replace_range(found.span, &found.new);
        }
        if new != old {
            changed.push((name, new));
        }
    }
    Ok(changed)
}

fn read(file: &Path) -> Result<String, Failure> {
    plain_file::read_text(file, MAX_FILE_BYTES)
        .map_err(|error| failure(file, &format!("cannot be read: {error}")))
}

fn write(file: &Path, text: &str) -> Result<(), Failure> {
    replace_file(file, text).map_err(|error| failure(file, &format!("cannot be written: {error}")))
}

fn failure(file: &Path, reason: &str) -> Failure {
    Failure::new(Reason::Internal, format!("{} {reason}", file.display()))
}
