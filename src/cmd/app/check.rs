//! `app deploy --check`: runs a release's migration and health checks on a branch.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::base::node_package;
use crate::base::shell::quote;
use crate::cmd::backup::require_backup_hosts;
use crate::cmd::runtime::block_on;
use crate::component::app::image::delivery::ImageDelivery;
use crate::component::app::operations::Application;
use crate::component::branch::session::BranchSession;
use crate::connection::connect;
use crate::facts::Facts;
use crate::inventory::declaration::constraints::Runtime;
use crate::project::options::Globals;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::size::format_bytes;
use crate::report::table::format_table;
use crate::report::task_progress::TaskProgress;
use crate::report::ui::Ui;
use crate::transport::Connection;
use crate::workspace::Workspace;

/// The results of the program `app.check`. A step that did not run has none.
#[derive(Debug, Deserialize, Serialize)]
struct Results {
    /// The health of the released image before the migration.
    before: Option<Health>,
    migration: Option<Migration>,
    new: Option<Health>,
    current: Option<Health>,
}

#[derive(Debug, Deserialize, Serialize)]
struct Health {
    image: String,
    error: Option<String>,
    log: String,
}

#[derive(Debug, Deserialize, Serialize)]
struct Migration {
    seconds: f64,
    error: Option<String>,
    log: String,
}

/// An existing table that the migration has affected.
#[derive(Debug, Deserialize, Serialize)]
struct Table {
    name: String,
    bytes: u64,
    lock: Option<String>,
    is_dropped: bool,
    is_rewritten: bool,
}

/// Checks `image`, or the current source if there is none.
pub(super) fn run(
    ui: &Ui,
    globals: &Globals,
    workspace: &Workspace,
    app: &Application<'_>,
    image: Option<&str>,
) -> Result<Exit, Failure> {
    let name = app.name();
    if app.runtime != Runtime::Docker || app.table.text("database").is_empty() {
        let message = format!(
            "cannot check {name}: the check requires an application on Docker nodes with a `database`"
        );
        return Err(Failure::new(Reason::Usage, message));
    }
    require_backup_hosts(workspace, globals)?;
    block_on(async {
        let links =
            connect::connect_with_progress(ui, workspace, &workspace.names_with_role("docker")).await?;
        let (node, link) = super::container::first_reachable(&app.nodes, &links)?;
        let progress = TaskProgress::start(ui, node, "image");
        let built =
            ImageDelivery::new(workspace).send_for_check(app, image, node, &links.ok, &progress).await;
        progress.finish();
        let built = built.map_err(|why| Failure::on_host(node, why))?;
        let mut request =
            json!({ "app": name, "settings": render(workspace, name, node, "app/release.json.j2")? });
        request["login"] = if built.is_some() {
            Value::Null
        } else {
            render(workspace, name, node, "app/registry-login.json.j2")?
        };
        request["settings"]["image"] = json!(built.as_deref().or(image));
        let mut session = BranchSession::open(ui, workspace, None).await?;
        let outcome = check(&mut session, app, (node, &link), request).await;
        let (results, tables) = session.close(outcome).await?;
        ui.json(&json!({ "type": "release_check", "app": name, "results": results, "tables": tables }))?;
        ui.print(&workspace.masked(&describe(&results, &tables)))?;
        verdict(&results).map_or(Ok(Exit::Clean), |problem| {
            Err(Failure::new(Reason::Unsafe, problem).hint("production was not changed"))
        })
    })?
}

/// Renders a template of the application's release as JSON.
fn render(workspace: &Workspace, app: &str, node: &str, template: &str) -> Result<Value, Failure> {
    let internal = |why: String| Failure::new(Reason::Internal, format!("cannot render {template}: {why}"));
    let resource = workspace.resources.iter().find(|one| {
        one.is_step("app-docker", "settings")
            && one.item.as_deref() == Some(app)
            && one.hosts.iter().any(|host| host == node)
    });
    let resource = resource.ok_or_else(|| internal(format!("{node} has no release of {app}")))?;
    let text = resource
        .render(&workspace.renderer, template, &Facts::default())
        .map_err(crate::cmd::render::render_failure)?;
    serde_json::from_str(&text).map_err(|error| internal(error.to_string()))
}

async fn check(
    session: &mut BranchSession<'_>,
    app: &Application<'_>,
    (node, link): (&str, &Arc<Connection>),
    mut request: Value,
) -> Result<(Results, Vec<Table>), Failure> {
    let (ui, workspace, member) = (session.recovery.ui, session.recovery.workspace, session.member);
    let limit = workspace.inventory.ssh.step_timeout.length();
    session.start_branch(&format!("check-{}", app.name()), Duration::from_hours(24), None).await?;
    let database = json!({ "database": app.table.text("database") });
    request["branch"] = session.agent(member).call("watch_migration", database).await?;
    let context = workspace.inventory.context();
    let ports =
        [("postgres", "port"), ("pgbouncer", "port"), ("haproxy", "write_port"), ("haproxy", "read_port")];
    let ports: std::collections::BTreeSet<u64> =
        ports.iter().filter_map(|(table, key)| context[table][key].as_u64()).collect();
    (request["ports"], request["seconds"]) = (json!(ports), json!(limit.as_secs()));
    // The shell's own printf keeps the secrets out of the process list.
    let script =
        format!("printf %s {} | {}", quote(&request.to_string()), node_package::command("app.check", []));
    let progress = TaskProgress::start(ui, node, "migrate and check the health");
    let output = link.run_checked(&script, 4 * limit).await;
    progress.finish();
    let output = workspace.masked(&output.map_err(|why| Failure::on_host(node, why))?);
    let results = serde_json::from_str(&output).map_err(|error| Failure::on_host(node, error))?;
    Ok((results, session.agent(member).call("migration_report", json!({})).await?))
}

fn indented(log: &str) -> String {
    log.lines().flat_map(|line| ["    ", line, "\n"]).collect()
}

fn row(table: &Table) -> Vec<String> {
    let lock = match table.lock.as_deref() {
        Some("AccessExclusiveLock") => "AccessExclusiveLock, which blocks reads and writes".to_owned(),
        lock => lock.map_or_default(|lock| format!("{lock}, which blocks writes")),
    };
    let effect = if table.is_dropped {
        "dropped"
    } else if table.is_rewritten {
        "rewritten"
    } else {
        "-"
    };
    vec![table.name.clone(), format_bytes(table.bytes), effect.to_owned(), lock]
}

fn describe(results: &Results, tables: &[Table]) -> String {
    let mut text = match &results.migration {
        None => "The application has no migration.\n".to_owned(),
        Some(Migration { seconds, error: None, .. }) => {
            format!("The migration took {seconds:.1} s on the branch.\n")
        }
        Some(Migration { error: Some(error), log, .. }) => {
            format!("The migration failed: {error}\n{}", indented(log))
        }
    };
    if !tables.is_empty() {
        let rows: Vec<_> = tables.iter().map(row).collect();
        text.extend(["\n", &format_table(&["TABLE", "SIZE", "DATA", "STRONGEST LOCK"], &rows), "\n"]);
    } else if results.migration.as_ref().is_some_and(|migration| migration.error.is_none()) {
        text += "It locked no existing table against writes, and rewrote none.\n";
    }
    let unmigrated = results.before.as_ref().filter(|health| health.error.is_some());
    for (title, schema, health) in [
        ("current", "even before the migration", unmigrated),
        ("new", "on the migrated schema", results.new.as_ref()),
        ("current", "on the migrated schema", results.current.as_ref()),
    ] {
        text.extend(health.map(|Health { image, error, log }| match error {
            None => format!("The {title} image {image} is healthy {schema}.\n"),
            Some(error) => {
                format!("The {title} image {image} is unhealthy {schema}: {error}\n{}", indented(log))
            }
        }));
    }
    text
}

/// Returns the reason why the release is not known to be safe.
fn verdict(results: &Results) -> Option<&'static str> {
    let is_unhealthy = |health: &Option<Health>| health.as_ref().is_some_and(|health| health.error.is_some());
    [
        (results.new.is_none(), "the migration fails on the data of production"),
        (
            is_unhealthy(&results.before),
            "the health is unknown, because the application needs more than its database to be healthy",
        ),
        (is_unhealthy(&results.new), "the new image would not become healthy"),
        (
            is_unhealthy(&results.current),
            "the current image would fail during the release, and a rollback would not work",
        ),
    ]
    .into_iter()
    .find_map(|(is_problem, problem)| is_problem.then_some(problem))
}
