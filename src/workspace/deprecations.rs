//! Deprecation warnings for the user's files and selectors.
//!
//! Each warning is one line on standard error, even with `--json`, so that the output that scripts read stays
//! the same.

use std::sync::Arc;

use toml::de::DeTable;

use super::Workspace;
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::inventory::alias::{Aliases, Upgrade, VariableUse, deprecation_message, upgrade_playbook};
use crate::plan::renames::Renames;
use crate::plan::{Selection, matches_resource};
use crate::project::options::SelectArgs;
use crate::report::error::Failure;
use crate::report::sanitize::sanitize_text;
use crate::report::ui::Ui;

/// Prints one warning line, unless `--quiet` is set.
pub(crate) fn print(ui: &Ui, line: &str) {
    if !ui.is_quiet() {
        ui.print_error(&sanitize_text(line));
    }
}

pub(crate) fn print_for_argument(ui: &Ui, message: &str) {
    const CODE: &str = "HAC-W127";
    print(ui, &format!("warning[{CODE}]: {message}"));
}

/// Prints the deprecation warnings of the inventory and of the user's playbooks and templates.
pub(crate) fn print_for_files(ui: &Ui, workspace: &Workspace) {
    let aliases = workspace.inventory.aliases();
    let mut warnings = workspace.inventory.deprecations().to_vec();
    for source in workspace.playbook_files.values().filter(|source| !source.is_built_in) {
        warnings.extend(playbook_upgrade(source).deprecations);
        warnings.extend(variable_warnings(source, aliases));
    }
    for (_, source) in workspace.renderer.sources().filter(|(_, source)| !source.is_built_in) {
        warnings.extend(variable_warnings(&Arc::new(source.clone()), aliases));
    }
    warnings.retain(|warning| !workspace.inventory.acknowledges(warning));
    for warning in &warnings {
        print(ui, &warning.to_string());
    }
    if !warnings.is_empty() {
        print(
            ui,
            static_message!(
                "hint: `{HACLUSTER} fmt --upgrade` updates the files without changing their meaning"
            ),
        );
    }
}

pub(crate) fn playbook_upgrade(source: &Arc<Source>) -> Upgrade {
    let (mut document, _) = DeTable::parse_recoverable(&source.text);
    upgrade_playbook(document.get_mut(), source)
}

/// Returns one warning for each deprecated variable in a file, at its first use.
fn variable_warnings(source: &Arc<Source>, aliases: &Aliases) -> Vec<Problem> {
    let mut uses = aliases.variable_uses(&source.text);
    let mut seen = std::collections::BTreeSet::new();
    uses.retain(|found| seen.insert(found.old.clone()));
    let warning = |VariableUse { span, old, new }| {
        Problem::error(source, "HAC-W126", span, deprecation_message(&old, &new)).warning()
    };
    uses.into_iter().map(warning).collect()
}

impl Workspace {
    /// Returns the former names of the declared resources.
    pub(crate) fn renames(&self) -> Renames {
        Renames::new(self.inventory.aliases(), &self.resources)
    }

    /// Like [`Workspace::select`], but also accepts former names, with a warning.
    pub(crate) fn select_with_aliases(&self, ui: &Ui, args: &SelectArgs) -> Result<Selection, Failure> {
        if args.target.is_empty() && args.exclude.is_empty() {
            return self.select(args);
        }
        let renames = self.renames();
        let translate = |pattern: &String| {
            let mut names: Vec<String> =
                renames.current_names(pattern).into_iter().map(str::to_owned).collect();
            if !names.is_empty() {
                print_for_argument(ui, &deprecation_message(pattern, &names.join(",")));
            }
            if names.is_empty() || self.resources.iter().any(|resource| matches_resource(pattern, resource)) {
                names.push(pattern.clone());
            }
            names
        };
        let [target, exclude] =
            [&args.target, &args.exclude].map(|list| list.iter().flat_map(translate).collect());
        self.select(&SelectArgs { target, exclude, on: args.on.clone() })
    }
}
