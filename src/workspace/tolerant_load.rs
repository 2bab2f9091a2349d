//! Loading for commands that operate a running cluster, such as `status` and `switchover`.
//!
//! The first release accepted settings that it did not install, and checked them less strictly. An
//! error in such a setting stops `plan` and `apply`, but must not stop an operator during an
//! outage. These commands skip the setting with a warning.

use super::{Workspace, deprecations};
use crate::base::problem::{Problem, Problems, Severity};
use crate::inventory::{self, Inventory, formerly_ignored_setting};
use crate::project::build::SourceAccess;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::project::user_files;
use crate::report::error::Failure;
use crate::report::ui::Ui;

const CODE: &str = "HAC-W128";

pub(crate) fn workspace(
    ui: &Ui,
    globals: &Globals,
    secrets_access: SecretsAccess,
) -> Result<Workspace, Failure> {
    workspace_with(ui, globals, secrets_access, SourceAccess::Skip)
}

pub(crate) fn workspace_with(
    ui: &Ui,
    globals: &Globals,
    secrets_access: SecretsAccess,
    source_access: SourceAccess,
) -> Result<Workspace, Failure> {
    let loaded = load(ui, globals, |skipped| {
        let (workspace, mut errors) =
            Workspace::examine_skipping(globals, (secrets_access, source_access), skipped)?;
        // A checkout may lack a local file, such as an environment file that is not in git.
        for error in errors.extract_if(.., |error| workspace.renderer.local.problems.contains(error)) {
            let (location, message) = (error.location(), error.message);
            deprecations::print(ui, &format!("{location}: warning[{CODE}]: `plan` refuses this: {message}"));
        }
        Ok((Some(workspace), errors))
    })?;
    loaded.map_or_else(|| Workspace::load(globals, secrets_access), Ok)
}

pub(crate) fn inventory(ui: &Ui, globals: &Globals) -> Result<Inventory, Failure> {
    let (_, catalog, problems) = user_files::read_playbooks(globals)?;
    Problems::check(problems)?;
    let loaded =
        load(ui, globals, |skipped| Ok(inventory::examine_skipping(&globals.file, catalog, skipped)))?;
    loaded.map_or_else(|| user_files::inventory(globals), Ok)
}

/// Calls `examine` repeatedly, skipping the invalid settings that it reports, until no error is left. Returns
/// `None` if an error cannot be avoided by skipping a setting.
fn load<T>(
    ui: &Ui,
    globals: &Globals,
    examine: impl Fn(&[&str]) -> Result<(Option<T>, Vec<Problem>), Failure>,
) -> Result<Option<T>, Failure> {
    let file = globals.file.display().to_string();
    let (mut skipped, mut warnings) = (Vec::new(), Vec::<String>::new());
    loop {
        let (loaded, mut errors) = examine(&skipped)?;
        errors.retain(|problem| problem.severity == Severity::Error);
        if errors.is_empty() {
            for line in &warnings {
                deprecations::print(ui, line);
            }
            return Ok(loaded);
        }
        let count = skipped.len();
        for error in errors.iter().filter(|error| error.source.name == file) {
            let Some(setting) = formerly_ignored_setting(error).filter(|new| !skipped.contains(new)) else {
                continue;
            };
            skipped.push(setting);
            warnings.push(format!(
                "{}: warning[{CODE}]: this command skips `{setting}`, which `plan` refuses: {}",
                error.location(),
                error.message
            ));
        }
        if skipped.len() == count {
            return Ok(None);
        }
    }
}
