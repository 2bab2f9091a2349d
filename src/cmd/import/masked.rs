//! `import backup`, which replaces a database with a masked copy from another cluster's backups.
//!
//! A recovery agent in the source cluster exports the masked data, and this process relays it to the import agent.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::args::ImportBackupArgs;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::cmd::backup::require_backup_hosts;
use crate::cmd::consent;
use crate::cmd::runtime::block_on;
use crate::component::dr::operations::guards;
use crate::component::pgbackrest::Instance;
use crate::component::pgbackrest::operations::placement::for_side_restore;
use crate::component::pgbackrest::operations::resolve::Request;
use crate::component::pgbackrest::operations::session::Session;
use crate::component::postgres::operations::import::responses::ImportOutcome;
use crate::component::postgres::operations::import::session::ImportSession;
use crate::connection::checkout;
use crate::connection::host_agent::HostAgent;
use crate::exec::{Event, EventSink as _, StopSignals, wait_for_signals};
use crate::health;
use crate::inventory::product::postgres::objects::{PostgresDatabase, PostgresInstance};
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::size::format_bytes;
use crate::report::table::format_table;
use crate::report::task_progress::TaskProgress;
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;

/// The result of checking the rules against the recovered database.
#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename = "masking")]
pub(crate) struct MaskingPlan {
    /// The rule of each column, including those that a foreign key passes on.
    masked: BTreeMap<String, String>,
    /// The columns that look personal but have no rule.
    unmasked: Vec<String>,
    roles: Vec<String>,
    extensions: Vec<String>,
}

pub(super) fn run(
    ui: &Ui,
    globals: &Globals,
    target: &Workspace,
    args: &ImportBackupArgs,
) -> Result<Exit, Failure> {
    let database = replaceable_database(target, args.into.as_deref().unwrap_or(&args.database))?;
    let source_globals =
        Globals { file: args.inventory.clone(), playbooks: None, templates: None, ..globals.clone() };
    let source = Workspace::load(&source_globals, SecretsAccess::Skip)?;
    require_backup_hosts(&source, &source_globals)?;
    if source.name() == target.name() {
        let message = format!("both inventories describe the cluster {}", source.name());
        return Err(
            Failure::new(Reason::Unsafe, message).hint("select the inventory of the copy with --file")
        );
    }
    let request =
        Request::new(&source.inventory, &args.at, None)?.for_temporary_instance().without_archiving();
    block_on(async {
        guards::require_primary_region(target, "import").await?;
        let mut import = ImportSession::open(ui, target, &health::group_needs(target)).await?;
        import.agent.call::<()>("check_load", json!({ "database": database.name, "extensions": [] })).await?;
        let mut recovery = Session::open(ui, &source, Instance::all(&source.inventory).remove(0)).await?;
        let outcome = copy(&mut recovery, &mut import, &request, database, args).await;
        if let Some(warning) = import.agent.end().await {
            ui.print_error(&format!("warning: {warning}"));
        }
        recovery.close(outcome).await
    })?
}

fn replaceable_database<'w>(cluster: &'w Cluster, name: &str) -> Result<&'w PostgresDatabase, Failure> {
    let mut declared = cluster.inventory.postgres.database.iter();
    let found = declared
        .find(|one| *one.name == *name && one.instance == PostgresInstance::Cluster && one.replaceable);
    found.ok_or_else(|| {
        let message = format!("the database {name} of {} is not marked as replaceable", cluster.name());
        let file = cluster.file.display();
        Failure::new(Reason::Unsafe, message).hint(format!(
            "if its data may be deleted, set replaceable = true in its [[postgres.database]] in {file}"
        ))
    })
}

async fn copy(
    recovery: &mut Session<'_>,
    import: &mut ImportSession<'_>,
    request: &Request<'_>,
    database: &PostgresDatabase,
    args: &ImportBackupArgs,
) -> Result<Exit, Failure> {
    let (ui, target, name) = (import.ui, import.workspace, &*database.name);
    let resolved = request.resolve(recovery).await?;
    let member = choose_member(recovery, resolved.plan.backup.size)?;
    let source = format!("{} of {}", args.database, recovery.workspace.name());
    let host = &recovery.members.states[member].host;
    ui.note(&format!("{host} recovers {source} to {}", resolved.description));
    resolved.warnings.iter().for_each(|warning| ui.note(&format!("warning: {warning}")));
    if !args.check {
        ui.print(&format!("The copy replaces all data of {name}, and disconnects its clients.\n"))?;
        consent::confirm_cluster_name(ui, target.name(), args.confirm.as_deref())?;
    }

    let mut stops =
        recovery.begin(&format!("{} (masked copy for {})", resolved.argument, target.name())).await?;
    let mut fields = resolved.plan.request();
    fields["mode"] = "beside".into();
    if recovery.run_interruptible::<Value>(&mut stops, member, "recover", fields).await?.is_none() {
        return Ok(Exit::Interrupted);
    }
    let fields = json!({ "database": args.database, "rules": database.mask });
    let plan = recovery.run_interruptible::<MaskingPlan>(&mut stops, member, "plan_export", fields).await?;
    let Some(plan) = plan else { return Ok(Exit::Interrupted) };
    let rows: Vec<_> = plan.masked.iter().map(|(column, rule)| vec![column.clone(), rule.clone()]).collect();
    ui.print_success(&format_table(&["COLUMN", "RULE"], &rows))?;
    review_plan(ui, &plan)?;
    import.agent.call::<()>("check_load", json!({ "database": name, "extensions": plan.extensions })).await?;
    if args.check {
        return Ok(Exit::Clean);
    }
    let fields = json!({ "database": name, "source": source, "roles": plan.roles });
    load(&mut recovery.members.agents[member], import, name, fields, &mut stops).await
}

/// Returns the member that recovers the backup. Its temporary instance must not replace another one.
fn choose_member(recovery: &Session<'_>, size: u64) -> Result<usize, Failure> {
    let member = for_side_restore(&recovery.members.states, None, size)?;
    let state = &recovery.members.states[member];
    if !state.has_clone {
        return Ok(member);
    }
    let (host, file) = (&state.host, quote(&recovery.workspace.file.to_string_lossy()));
    Err(Failure::new(Reason::Unsafe, format!("{host} already runs a temporary instance")).hint(format!(
        "if it is not needed, run `hacluster --file {file} exec --on {host} -- systemctl stop postgres-beside`"
    )))
}

/// Replaces the database `name`. `fields` are the arguments of the import agent's `begin_load`.
async fn load(
    exporter: &mut HostAgent,
    import: &mut ImportSession<'_>,
    name: &str,
    fields: Value,
    stops: &mut StopSignals,
) -> Result<Exit, Failure> {
    let (ui, target) = (import.ui, import.workspace);
    let _lock = checkout::lock_cluster(ui, target, &import.links, "import").await?;
    let entry = HistoryEntry::start(ui, target, format!("import backup --into {name}"));
    let result = tokio::select! {
        result = relay(ui, exporter, &mut import.agent, fields) => result.map(|()| Exit::Clean),
        () = wait_for_signals(stops, 1) => Ok(Exit::Interrupted),
    };
    let exit = entry.finish_with_exit(result)?;
    if exit == Exit::Clean {
        ui.print_success(&format!(
            "{} now serves the masked copy as {name}.\nRun `{HACLUSTER} apply` to add the declared grants and settings.\n",
            target.name()
        ))?;
    }
    Ok(exit)
}

/// Fails if a column that looks personal has none.
pub(crate) fn review_plan(ui: &Ui, plan: &MaskingPlan) -> Result<(), Failure> {
    ui.json(&json!(plan))?;
    if plan.unmasked.is_empty() {
        return Ok(());
    }
    let message = format!("these columns look personal, but have no rule: {}", plan.unmasked.join(", "));
    Err(Failure::new(Reason::Unsafe, message)
        .hint("add each to `mask` in [[postgres.database]]; the rule \"keep\" copies a column unchanged"))
}

async fn relay(
    ui: &Ui,
    exporter: &mut HostAgent,
    importer: &mut HostAgent,
    fields: Value,
) -> Result<(), Failure> {
    importer.call::<()>("begin_load", fields).await?;
    let (progress, mut sent) = (TaskProgress::start(ui, &importer.host, "import"), 0);
    while let Some(piece) = exporter.call::<Option<String>>("read_export", json!({})).await? {
        sent += piece.len() as u64;
        importer.call::<()>("write_script", json!({ "piece": piece })).await?;
        progress.event(Event::Progress {
            host: importer.host.clone(),
            what: format!("received {}", format_bytes(sent)),
        });
    }
    let outcome: ImportOutcome = importer.call_with_progress("finish_load", json!({}), &progress).await?;
    progress.finish();
    outcome.warnings.iter().for_each(|warning| ui.print_error(&format!("warning: {warning}")));
    Ok(())
}
