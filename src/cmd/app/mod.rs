//! `app`: the daily work on applications.
//!
//! `deploy` changes the version in the inventory and applies it, `check` tries it on a branch, `history` reads the releases, and `container`
//! runs commands in containers and restarts them.

pub(crate) mod args;
mod check;
mod container;
mod deploy;
mod history;

use super::logs;
use crate::component::app::operations::Application;
use crate::inventory::declaration::constraints::Runtime;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::tolerant_load;
use args::AppCommand;

pub(super) fn run(ui: &Ui, globals: &Globals, command: &AppCommand) -> Result<Exit, Failure> {
    let load = |secrets_access| tolerant_load::workspace(ui, globals, secrets_access);
    match command {
        AppCommand::List => history::list(ui, &load(SecretsAccess::Skip)?),
        AppCommand::Releases(app) => history::releases(ui, &load(SecretsAccess::Skip)?, &app.name),
        AppCommand::Deploy(args) => deploy::deploy(ui, globals, args),
        AppCommand::Rollback(args) => deploy::rollback(ui, globals, args),
        AppCommand::Restart(app) => container::restart(ui, &load(SecretsAccess::IfReadable)?, &app.name),
        AppCommand::Exec(args) => container::exec(ui, &load(SecretsAccess::Skip)?, args),
        AppCommand::Run(args) => container::run(ui, &load(SecretsAccess::Skip)?, args),
        AppCommand::Logs { app, options } => {
            let workspace = load(SecretsAccess::Skip)?;
            let component = format!("app-{}", app.name);
            if Application::find(&workspace, &app.name)?.runtime == Runtime::Nomad {
                let node = workspace.names_with_role("nomad").first().copied().unwrap_or_default();
                return Err(Failure::new(Reason::Usage, "Nomad keeps the output of its containers itself")
                    .hint(format!("run `nomad alloc logs -job {component}` as root on {node}")));
            }
            logs::run(ui, globals, &[component], options)
        }
    }
}
