//! `hacluster branch`: writable copies of the cluster for tests and for repairs.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde::Deserialize;
use serde_json::json;

use super::backup::require_backup_hosts;
use super::import::masked::review_plan;
use super::restore::{DUMP_SCRIPT, copy_table_command};
use super::runtime::block_on;
use crate::base::duration;
use crate::base::escape::percent_encode;
use crate::base::printed_command::HACLUSTER;
use crate::component::branch::Branch;
use crate::component::branch::session::BranchSession;
use crate::component::pgbackrest::operations::resolve::Request;
use crate::component::pgbackrest::{Target, cluster_zone, format_time};
use crate::connection::connect;
use crate::exec::HostResults;
use crate::facts::Needs;
use crate::inventory::product::postgres::objects::PostgresInstance;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::transport::Connection;
use crate::workspace::{Workspace, tolerant_load};

const DELETE_TIMEOUT: Duration = Duration::from_mins(10);

/// Create, list and delete writable copies of PostgreSQL.
#[derive(Debug, Subcommand)]
pub(crate) enum BranchCommand {
    Create(CreateArgs),
    /// List the branches.
    List,
    /// Delete a branch and its data.
    Delete {
        /// The branch.
        name: String,
    },
}

/// Start a writable copy of the cluster, and print its URLs.
///
/// Each declared database gets one URL, for its owner and with a new password. The copy cannot connect to anything.
/// With `[branches]` it starts from the base copy, and otherwise from a backup.
#[derive(Debug, Args)]
pub(crate) struct CreateArgs {
    /// A name of lower-case letters, digits and dashes.
    #[arg(value_parser = parse_name)]
    name: String,
    /// Copy the data as of this target instead of now. The targets are those of `hacluster restore`.
    #[arg(long, value_name = "TARGET")]
    at: Option<Target>,
    /// Print only the URL of this database. With --mask, the branch has no other database.
    #[arg(long)]
    database: Option<String>,
    /// Apply the `mask` rules of the declared databases, and leave out all other databases.
    #[arg(long)]
    mask: bool,
    /// Delete the branch after this time.
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse_lifetime)]
    expires: Duration,
    /// Run the branch on this node. The default is the node of the base copy, or a replica.
    #[arg(long, value_name = "NODE")]
    on: Option<String>,
}

fn parse_name(text: &str) -> Result<String, &'static str> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let is_valid = (1..=63).contains(&text.len()) && text.chars().all(is_allowed) && !text.starts_with('-');
    is_valid.then(|| text.to_owned()).ok_or("write up to 63 lower-case letters, digits and dashes")
}

fn parse_lifetime(text: &str) -> Result<Duration, &'static str> {
    let allowed = Duration::from_mins(1)..=Duration::from_hours(24 * 365);
    duration::parse(text).filter(|length| allowed.contains(length)).ok_or("write a duration from 1m to 365d")
}

#[derive(Deserialize)]
struct Served {
    branch: Branch,
    logins: Vec<Login>,
    /// The path of the script that dumps a table.
    script: String,
}

#[derive(Deserialize)]
struct Login {
    database: String,
    user: String,
    password: String,
}

pub(super) fn run(ui: &Ui, globals: &Globals, command: &BranchCommand) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    require_backup_hosts(&workspace, globals)?;
    block_on(async {
        match command {
            BranchCommand::Create(args) => {
                workspace.check_hosts(&args.on)?;
                let at = args.at.as_ref().map(|target| Request::new(&workspace.inventory, target, None));
                let at = at.transpose()?.map(Request::for_temporary_instance);
                let databases = selected_databases(&workspace, args)?;
                let mut session = BranchSession::open(ui, &workspace, args.on.as_deref()).await?;
                let outcome = create(&mut session, args, at.as_ref(), &databases).await;
                session.close(outcome).await
            }
            BranchCommand::List => list(ui, &workspace).await,
            BranchCommand::Delete { name } => {
                let (branch, links) = find(ui, &workspace, name).await?;
                let script = format!("systemctl stop {}", branch.unit());
                let stopped = links.ok[&branch.host].run_checked(&script, DELETE_TIMEOUT).await;
                stopped.map_err(|why| Failure::on_host(&branch.host, why))?;
                ui.json(&json!({ "type": "branch_deleted", "name": name, "host": branch.host }))?;
                ui.print_success(&format!("Deleted the branch {name} on {}.\n", branch.host))?;
                Ok(Exit::Clean)
            }
        }
    })?
}

/// Returns the masking rules of each selected database.
fn selected_databases(
    workspace: &Workspace,
    args: &CreateArgs,
) -> Result<BTreeMap<String, serde_json::Value>, Failure> {
    let declared = workspace.inventory.postgres.database.iter();
    let mut databases: BTreeMap<_, _> = (declared.filter(|one| one.instance == PostgresInstance::Cluster))
        .map(|one| (one.name.to_string(), json!(one.mask)))
        .collect();
    if let Some(name) = &args.database {
        databases = BTreeMap::from([(name.clone(), databases.remove(name).unwrap_or(json!({})))]);
    }
    if args.mask && databases.values().all(|rules| *rules == json!({})) {
        return Err(Failure::new(Reason::Usage, "no selected database has masking rules").hint(
            "add `mask` to its [[postgres.database]], as in mask = { \"customers.email\" = \"email\" }",
        ));
    }
    Ok(databases)
}

async fn create(
    session: &mut BranchSession<'_>,
    args: &CreateArgs,
    at: Option<&Request<'_>>,
    databases: &BTreeMap<String, serde_json::Value>,
) -> Result<Exit, Failure> {
    let (ui, workspace, name) = (session.recovery.ui, session.recovery.workspace, &args.name);
    let origin = session.start_branch(name, args.expires, at).await?;
    for (database, rules) in databases.iter().filter(|_| args.mask) {
        let fields = json!({ "database": database, "rules": rules });
        review_plan(ui, &session.run(session.member, "mask", ("plan_masking", fields)).await?)?;
    }
    let names: Vec<&String> = databases.keys().collect();
    let fields = json!({ "databases": names, "description": origin, "script": DUMP_SCRIPT });
    let served: Served = session.run(session.member, "branch", ("serve_branch", fields)).await?;
    let branch = Branch { host: session.host().to_owned(), ..served.branch };
    let host = workspace.hosts.iter().find(|host| host.name == branch.host);
    let address = format!("{}:{}", host.map_or_default(|host| host.address.to_string()), branch.port);
    let url = |login: &Login| {
        let [user, database] = [&login.user, &login.database].map(|text| percent_encode(text, ""));
        let password = &login.password;
        // Channel binding proves the server without the cluster's CA, because only the branch knows this password.
        format!("postgresql://{user}:{password}@{address}/{database}?sslmode=require&channel_binding=require")
    };
    let urls: BTreeMap<_, _> = served.logins.iter().map(|login| (&login.database, url(login))).collect();
    ui.json(&json!({ "type": "branch_created", "branch": branch, "urls": urls }))?;
    urls.values().try_for_each(|url| ui.print(url))?;
    for database in names.iter().filter(|database| !urls.contains_key(**database)) {
        ui.note(&format!("warning: {database} has no URL, because it does not exist or a superuser owns it"));
    }
    let expiry = local_time(workspace, &branch);
    ui.note(&format!("{} runs the branch {name} with the data of {origin}, until {expiry}.", branch.host));
    ui.note(&format!("To query it, run `{HACLUSTER} psql --branch {name} DATABASE`."));
    if at.is_some() && !args.mask && !ui.is_quiet() && !ui.is_json() {
        ui.print_error(&copy_table_command(&branch.host, &served.script, ""));
    }
    Ok(Exit::Clean)
}

fn local_time(workspace: &Workspace, branch: &Branch) -> String {
    let zone = cluster_zone(workspace.inventory.cluster.timezone.as_deref());
    format_time(branch.expiry(), &zone.unwrap_or(jiff::tz::TimeZone::UTC))
}

type Links = HostResults<std::sync::Arc<Connection>>;

async fn read_branches(ui: &Ui, workspace: &Workspace) -> Result<(Vec<Branch>, Links), Failure> {
    let (names, mut own) = (workspace.names_with_role("patroni"), Needs::default());
    Branch::add_needs(&mut own);
    let needs = names.iter().map(|name| ((*name).to_owned(), own.clone())).collect();
    let (links, observed) = connect::connect_and_observe(ui, workspace, &names, &needs).await?;
    for name in names.iter().filter(|name| !observed.facts.contains_key(**name)) {
        ui.print_error(&format!("warning: {name} is unreachable, so its branches are unknown"));
    }
    let mut branches = Branch::all(&observed.facts);
    branches.retain(|branch| branch.name.is_some());
    Ok((branches, links))
}

pub(super) async fn find(ui: &Ui, workspace: &Workspace, name: &str) -> Result<(Branch, Links), Failure> {
    let (branches, links) = read_branches(ui, workspace).await?;
    let found =
        branches.into_iter().find(|branch| branch.name.as_deref() == Some(name)).ok_or_else(|| {
            let failure = Failure::new(Reason::Usage, format!("no reachable node has the branch {name}"));
            failure.hint(format!("`{HACLUSTER} branch list` shows the branches"))
        })?;
    Ok((found, links))
}

async fn list(ui: &Ui, workspace: &Workspace) -> Result<Exit, Failure> {
    let (branches, links) = read_branches(ui, workspace).await?;
    ui.json(&json!({ "type": "branches", "branches": branches }))?;
    let row = |branch: &Branch| {
        let masked = if branch.is_masked { ", masked" } else { "" };
        let data = if branch.is_ready {
            format!("{}{masked}", branch.origin)
        } else {
            "in use by a command".to_owned()
        };
        let name = branch.name.clone().unwrap_or_default();
        vec![name, branch.host.clone(), branch.port.to_string(), local_time(workspace, branch), data]
    };
    let rows: Vec<_> = branches.iter().map(row).collect();
    let table = format_table(&["BRANCH", "NODE", "PORT", "EXPIRES", "DATA"], &rows);
    ui.print(if rows.is_empty() { "There are no branches.\n" } else { &table })?;
    Ok(if links.failed.is_empty() { Exit::Clean } else { Exit::Unreachable })
}
