//! The `import` command, which brings in a database from another PostgreSQL server.
//!
//! This directory has the prompts and the output. The work is in `component::postgres::operations::import`.

pub(super) mod masked;
pub(super) mod output;
pub(crate) mod args;

use serde_json::json;

use super::consent;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::cmd::import::args::{ImportCommand, ImportSourceArgs};
use crate::cmd::runtime::block_on;
use crate::component::dr::operations::guards;
use crate::component::postgres::operations::import::responses::ImportAssessment;
use crate::component::postgres::operations::import::session::ImportSession;
use crate::component::postgres::operations::import::source_url::check_source_url;
use crate::health;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::passphrase::prompt_for_secret;
use crate::report::ui::Ui;
use crate::secrets::secret::Secret;
use crate::workspace::Workspace;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Method {
    Dump,
    Replicate,
}

pub(super) fn run(ui: &Ui, globals: &Globals, command: &ImportCommand) -> Result<Exit, Failure> {
    if let ImportCommand::Dump(args) | ImportCommand::Replicate(args) = command {
        check_source_url(&args.url)?;
    }
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    if let ImportCommand::Backup(args) = command {
        return masked::run(ui, globals, &workspace, args);
    }
    block_on(async {
        guards::require_primary_region(&workspace, "import").await?;
        let session = ImportSession::open(ui, &workspace, &health::group_needs(&workspace)).await?;
        match command {
            ImportCommand::Dump(args) => copy(session, args, Method::Dump).await,
            ImportCommand::Replicate(args) => copy(session, args, Method::Replicate).await,
            ImportCommand::Status => show_status(session).await,
            ImportCommand::Backup(_) => unreachable!("the command was handled above"),
            ImportCommand::Cutover { database, check: true, .. } => check_cutover(session, database).await,
            ImportCommand::Cutover { database, confirm, .. } => {
                cut_over(session, database, confirm.as_deref()).await
            }
            ImportCommand::Abort { database, force, auto_approve } => {
                abort(session, database, *force, *auto_approve).await
            }
        }
    })?
}

/// Runs the checks, prints their findings, and fails if any finding prevents the import.
async fn assess(
    session: &mut ImportSession<'_>,
    args: &ImportSourceArgs,
    method: Method,
) -> Result<ImportAssessment, Failure> {
    let password = match std::env::var("PGPASSWORD") {
        Ok(password) => Some(Secret::new(password)),
        Err(_) => prompt_for_secret("Password of the source user: ")?,
    };
    let options = json!({
        "into": args.into, "is_replicated": method == Method::Replicate,
        "excluded_schemas": args.exclude_schema, "excluded_extensions": args.exclude_extension,
    });
    let fields = json!({
        "url": args.url, "password": password.as_ref().map(Secret::expose),
        "options": options, "members": session.describe_members().await?,
    });
    let assessment: ImportAssessment = session.agent.call("assess", fields).await?;
    output::print_assessment(session.ui, &assessment)?;
    if assessment.errors.is_empty() {
        return Ok(assessment);
    }
    Err(Failure::new(Reason::Unsafe, format!("cannot import {}: nothing was changed", assessment.source)))
}

async fn copy(
    mut session: ImportSession<'_>,
    args: &ImportSourceArgs,
    method: Method,
) -> Result<Exit, Failure> {
    let ui = session.ui;
    let ImportAssessment { source, database, .. } = assess(&mut session, args, method).await?;
    if args.check {
        ui.print_success("The database can be imported.\n")?;
        return Ok(Exit::Clean);
    }
    let (verb, question, summary) = match method {
        Method::Dump => {
            ("dump", "Copy the database?", output::ready_message(&session.workspace.inventory, &database))
        }
        Method::Replicate => (
            "replicate",
            "Create a publication and a replication slot on the source, and copy the database?",
            format!(
                "Changes are now replicated. Do not change the source's schema until the cutover.\n\
                 Next: `{HACLUSTER} import cutover {}`\n",
                quote(&database)
            ),
        ),
    };
    if !args.auto_approve {
        consent::confirm_yes(ui, question)?;
    }
    let request = ("copy", json!({ "is_replicated": method == Method::Replicate }));
    let command = format!("import {verb} {source} --into {database}");
    session.perform(command, request, |outcome| output::print_outcome(ui, outcome, &summary)).await
}

async fn show_status(mut session: ImportSession<'_>) -> Result<Exit, Failure> {
    let imports = session.list_imports().await?;
    output::print_status(session.ui, &imports)?;
    Ok(if imports.iter().any(|import| import.problem.is_some()) { Exit::Differs } else { Exit::Clean })
}

async fn check_cutover(session: ImportSession<'_>, database: &str) -> Result<Exit, Failure> {
    let (ui, summary) = (session.ui, "The import is ready for the cutover.\n");
    let request = ("cutover", json!({ "database": database, "is_check": true }));
    let command = format!("import cutover {database} --check");
    session.perform(command, request, |outcome| output::print_outcome(ui, outcome, summary)).await
}

async fn cut_over(
    mut session: ImportSession<'_>,
    database: &str,
    confirm: Option<&str>,
) -> Result<Exit, Failure> {
    let (ui, summary) = (session.ui, output::ready_message(&session.workspace.inventory, database));
    let source: String = session.agent.call("locate", json!({ "database": database })).await?;
    ui.print_success(&format!(
        "After the tables are compared, {source} will disconnect its clients and refuse new ones.\n"
    ))?;
    consent::confirm_cluster_name(ui, session.workspace.name(), confirm)?;
    let request = ("cutover", json!({ "database": database, "is_check": false }));
    let command = format!("import cutover {database}");
    session.perform(command, request, |outcome| output::print_outcome(ui, outcome, &summary)).await
}

async fn abort(
    mut session: ImportSession<'_>,
    database: &str,
    force: bool,
    is_approved: bool,
) -> Result<Exit, Failure> {
    let ui = session.ui;
    let source: String = session.agent.call("locate", json!({ "database": database })).await?;
    if !is_approved {
        consent::confirm_yes(ui, &format!("Delete the cluster's unfinished copy of {source}?"))?;
    }
    let request = ("abort", json!({ "database": database, "force": force }));
    let (command, summary) =
        (format!("import abort {database}"), format!("Removed the import of {source}.\n"));
    session.perform(command, request, |outcome| output::print_outcome(ui, outcome, &summary)).await
}
