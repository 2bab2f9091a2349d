//! Loading for commands that operate a running cluster, such as `status` and `switchover`.
//!
//! A checkout may lack a local file, such as an environment file that is not in git. That stops `plan` and
//! `apply`, but must not stop an operator during an outage.

use super::{Workspace, deprecations};
use crate::base::problem::Problems;
use crate::project::build::SourceAccess;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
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
    let (workspace, mut errors) = Workspace::examine_with(globals, secrets_access, source_access)?;
    for error in errors.extract_if(.., |error| workspace.renderer.local.problems.contains(error)) {
        let (location, message) = (error.location(), error.message);
        deprecations::print(ui, &format!("{location}: warning[{CODE}]: `plan` refuses this: {message}"));
    }
    Problems::check(errors)?;
    Ok(workspace)
}
