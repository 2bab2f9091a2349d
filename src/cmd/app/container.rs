//! `app exec`, `app run` and `app restart`.

use std::sync::Arc;
use std::time::Duration;

use super::args::ContainerArgs;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::words;
use crate::cmd::runtime::block_on;
use crate::cmd::ssh;
use crate::component::app::operations::{Application, Streams};
use crate::connection::checkout::{UnlistedPolicy, lock_cluster_with};
use crate::connection::connect;
use crate::exec::{DetachedStep, HostResults, LockedHosts};
use crate::inventory::declaration::constraints::Runtime;
use crate::playbook::resource::Script;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::Secrets;
use crate::transport::Connection;
use crate::workspace::Workspace;

const QUERY_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn exec(ui: &Ui, workspace: &Workspace, args: &ContainerArgs) -> Result<Exit, Failure> {
    let app = Application::find(workspace, &args.app.name)?;
    let (node, _) = block_on(choose_node(ui, workspace, &app, args))??;
    let command = app.exec_command(streams(ui), &words(args.command.iter().map(String::as_str)));
    Err(ssh::exec_as_root(ui, workspace, node, &command))
}

pub(super) fn run(ui: &Ui, workspace: &Workspace, args: &ContainerArgs) -> Result<Exit, Failure> {
    let app = Application::find(workspace, &args.app.name)?;
    if app.runtime == Runtime::Nomad {
        let hint = format!("use a running container with `{HACLUSTER} app exec {} COMMAND`", app.name());
        return Err(Failure::new(Reason::Usage, "`app run` is not available on Nomad").hint(hint));
    }
    let (node, command) = block_on(async {
        let (node, link) = choose_node(ui, workspace, &app, args).await?;
        if app.runtime == Runtime::Docker {
            return Ok((node, app.run_command(streams(ui), &args.command)));
        }
        let pod = link
            .run_checked(&app.pod_query(), QUERY_TIMEOUT)
            .await
            .map_err(|why| Failure::on_host(node, why))?;
        let command =
            serde_json::from_str(&pod).ok().and_then(|pod| app.pod_command(pod, streams(ui), &args.command));
        Ok::<_, Failure>((
            node,
            command.ok_or_else(|| Failure::on_host(node, "the Deployment has no container"))?,
        ))
    })??;
    Err(ssh::exec_as_root(ui, workspace, node, &command))
}

pub(super) fn restart(ui: &Ui, workspace: &Workspace, name: &str) -> Result<Exit, Failure> {
    let apps = Application::with_processes(workspace, name)?;
    block_on(async {
        let (locked, exit) = lock(ui, workspace, &apps, &format!("app restart {name}")).await?;
        for app in &apps {
            let (name, is_docker) = (app.name(), app.runtime == Runtime::Docker);
            let nodes = app.nodes.iter().filter(|node| locked.connections().contains_key(**node));
            for node in nodes.take(if is_docker { usize::MAX } else { 1 }) {
                run_step(workspace, &locked, node, "restart", app.restart_script()).await?;
                ui.json(&serde_json::json!({ "type": "restarted", "app": name, "host": node }))?;
                let location = if is_docker { node } else { app.runtime.title() };
                ui.print_success(&format!("Restarted {name} on {location}."))?;
            }
        }
        Ok(exit)
    })?
}

/// Locks the cluster, and warns about the Docker nodes of `apps` that are unreachable.
pub(super) async fn lock(
    ui: &Ui,
    workspace: &Workspace,
    apps: &[Application<'_>],
    command: &str,
) -> Result<(LockedHosts, Exit), Failure> {
    let reached = connect::connect_with_progress(ui, workspace, &workspace.host_names()).await?;
    first_reachable(&apps[0].nodes, &reached)?;
    let (locked, _) = lock_cluster_with(ui, workspace, &reached.ok, command, UnlistedPolicy::Warn).await?;
    let mut exit = Exit::Clean;
    for app in apps.iter().filter(|app| app.runtime == Runtime::Docker) {
        for node in app.nodes.iter().filter(|node| !reached.ok.contains_key(**node)) {
            ui.print_error(&format!("warning: {node} is unreachable, so {} is unchanged there", app.name()));
            exit = Exit::Unreachable;
        }
    }
    Ok((locked, exit))
}

pub(super) async fn run_step(
    workspace: &Workspace,
    locked: &LockedHosts,
    node: &str,
    name: &'static str,
    script: String,
) -> Result<(), Failure> {
    let step = DetachedStep {
        name,
        script: Script::new(script),
        timeout: workspace.inventory.ssh.step_timeout.length(),
        proxy: None,
        known_secrets: workspace.secrets.as_deref().map_or_default(Secrets::mask),
    };
    locked.run_detached(node, step, &()).await.map_err(|why| Failure::on_host(node, why))
}

fn streams(ui: &Ui) -> Streams {
    if ui.is_interactive() { Streams::Terminal } else { Streams::Input }
}

async fn choose_node<'w>(
    ui: &Ui,
    workspace: &Workspace,
    app: &Application<'w>,
    args: &ContainerArgs,
) -> Result<(&'w str, Arc<Connection>), Failure> {
    workspace.check_hosts(&args.on)?;
    let mut nodes = app.nodes.clone();
    nodes.retain(|node| args.on.as_deref().is_none_or(|on| on == *node));
    if nodes.is_empty() {
        let failure = Failure::new(Reason::Usage, format!("this node does not run {}", app.name()));
        return Err(failure.hint(format!("choose from {}", app.nodes.join(", "))));
    }
    first_reachable(&nodes, &connect::connect_with_progress(ui, workspace, &nodes).await?)
}

pub(super) fn first_reachable<'w>(
    nodes: &[&'w str],
    reached: &HostResults<Arc<Connection>>,
) -> Result<(&'w str, Arc<Connection>), Failure> {
    nodes.iter().find_map(|node| Some((*node, Arc::clone(reached.ok.get(*node)?)))).ok_or_else(|| {
        let failure = Failure::new(Reason::Unreachable, "no node of the application is reachable");
        reached.failed.values().fold(failure, |failure, node| failure.hint(node.why.clone()))
    })
}
