//! `hacluster restore`: point-in-time recovery of the cluster or of TimescaleDB.
//!
//! A restore has four phases:
//!
//! 1. Resolve the target to a backup and a timeline (`resolve`), and choose a node (`placement`).
//! 2. Recover into a new directory on that node, and pause at the target (`replace`).
//! 3. Verify that the paused server answers queries and that Patroni can elect it.
//! 4. Switch: stop the members, promote, rename the directories, start and rejoin (`switch`).
//!
//! Nothing stops before the fourth phase, unless no node has room for a second copy. The work on
//! the hosts is done by recovery agents (`members`), which clean up when their session ends.
//!
//! This directory has the variants of the command and their confirmations. The steps that they share
//! are in `component::pgbackrest::operations`.

mod temporary_instance;
mod kept;
mod replace;
pub(crate) mod args;

use super::backup::require_backup_hosts;
use crate::base::printed_command::HACLUSTER;
use crate::cmd::restore::args::RestoreArgs;
use crate::cmd::runtime::block_on;
use crate::component::dr::operations::guards;
use crate::component::pgbackrest::operations::resolve::Request;
use crate::component::pgbackrest::operations::session::Session;
use crate::component::pgbackrest::{Instance, TargetTime, cluster_zone};
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The script that dumps a table from a temporary instance.
pub(super) const DUMP_SCRIPT: &str = include_str!("dump_table.sh");

/// Returns the instructions for `script` on `host`. Through a pipe, psql would commit the first part of a failed dump.
pub(super) fn copy_table_command(host: &str, script: &str, component_flag: &str) -> String {
    format!(
        "To copy a dropped table back:\n  \
         {HACLUSTER} ssh --root {host} -- runuser -u postgres -- sh {script} DATABASE TABLE >TABLE.sql && \
         {HACLUSTER} psql{component_flag} -- -1 -v ON_ERROR_STOP=1 -f - DATABASE <TABLE.sql\n"
    )
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &RestoreArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    require_backup_hosts(&workspace, globals)?;
    let repository_time =
        args.repository_time.as_ref().map(|time| repository_time(&workspace, time)).transpose()?;
    let mut instance = instance(&workspace, args)?;
    instance.repository_time = repository_time;
    let request = args
        .to
        .as_ref()
        .map(|target| Request::new(&workspace.inventory, target, args.timeline))
        .transpose()?
        .map(|request| if args.as_clone { request.for_temporary_instance() } else { request });
    block_on(async {
        if !args.as_clone && !args.discard && args.component.is_none() {
            guards::require_primary_region(&workspace, "restore").await?;
        }
        let mut session = Session::open(ui, &workspace, instance).await?;
        let outcome = match &request {
            Some(request) if args.as_clone => temporary_instance::restore(&mut session, request, args).await,
            Some(request) => replace::restore(&mut session, request, args).await,
            None if args.undo => kept::undo(&mut session, args).await,
            None => kept::discard(&mut session, args).await,
        };
        session.close(outcome).await
    })?
}

/// Returns the value of pgBackRest's option `repo-target-time`.
fn repository_time(cluster: &Cluster, time: &TargetTime) -> Result<String, Failure> {
    let (inventory, usage) = (&cluster.inventory, |message: String| Failure::new(Reason::Usage, message));
    if inventory.setting("backup.repository").is_none_or(|repository| repository != "s3") {
        return Err(usage("only a bucket keeps earlier versions of a repository".to_owned())
            .hint("to restore from an off-site copy, set repository = \"s3\" in [backup]"));
    }
    let zone = cluster_zone(inventory.cluster.timezone.as_deref()).map_err(usage)?;
    Ok(time.resolve(&zone, jiff::Timestamp::now()).map_err(usage)?.strftime("%F %T+00").to_string())
}

fn instance(cluster: &Cluster, args: &RestoreArgs) -> Result<Instance, Failure> {
    let of = args.component.as_deref();
    let instance = Instance::all(&cluster.inventory).into_iter().find(|instance| instance.component() == of);
    let instance = instance.ok_or_else(|| {
        let message = format!("{} does not have a PostgreSQL instance with backups", of.unwrap_or_default());
        Failure::new(Reason::Usage, message).hint("omit --component to restore the cluster")
    })?;
    let hosts = cluster.hosts.iter().filter(|host| instance.runs_on(host));
    let names: Vec<&str> = hosts.map(|host| host.name.as_str()).collect();
    match args.on.as_deref().filter(|on| !names.contains(on)) {
        Some(on) => Err(Failure::new(Reason::Usage, format!("{on} does not run {}", instance.title()))
            .hint(format!("choose from {}", names.join(", ")))),
        None => Ok(instance),
    }
}
