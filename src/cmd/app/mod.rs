//! `app`: the daily work on applications.
//!
//! `deploy` changes the version in the inventory and applies it, `check` tries it on a branch, `history` and `jobs` read the
//! releases and job runs, `pause` stops and starts containers, and `container` runs commands in them and restarts them.

pub(crate) mod args;
mod check;
mod container;
mod deploy;
mod history;
mod jobs;
mod logs;
mod pause;

use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure};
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
        AppCommand::Stop(args) => pause::run(ui, globals, args, true),
        AppCommand::Start(args) => pause::run(ui, globals, args, false),
        AppCommand::Logs { app, requests, options } => {
            logs::run(ui, globals, &load(SecretsAccess::Skip)?, &app.name, *requests, options)
        }
    }
}
