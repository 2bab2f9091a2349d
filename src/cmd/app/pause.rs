//! `app stop` and `app start`.

use futures_util::future::join_all;
use serde_json::json;

use super::args::PauseArgs;
use super::container::{lock, run_step};
use crate::base::printed_command::HACLUSTER;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::runtime::block_on;
use crate::component::app::operations::Application;
use crate::exec::Provenance;
use crate::inventory::declaration::constraints::Runtime;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::{Workspace, tolerant_load};

pub(super) fn run(ui: &Ui, globals: &Globals, args: &PauseArgs, is_stopped: bool) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::IfReadable)?;
    let (name, verb) = (&args.app.name, if is_stopped { "stop" } else { "start" });
    let (apps, command) = (Application::with_processes(&workspace, name)?, format!("app {verb} {name}"));
    match apps[0].runtime {
        Runtime::Docker => block_on(on_docker_nodes(ui, &workspace, &apps, &command, is_stopped))?,
        Runtime::Nomad => Err(Failure::new(Reason::Usage, format!("`app {verb}` is not available on Nomad"))
            .hint(format!("set `enabled` in [[app]], and run `{HACLUSTER} apply`"))),
        _ => {
            let options = ApplyArgs { auto_approve: args.auto_approve, ..ApplyArgs::for_command(command) };
            super::deploy::set_stopped(ui, globals, &workspace, &apps, is_stopped, options)
        }
    }
}

/// Works on all nodes at once, because a client would otherwise get the maintenance page for only some requests.
async fn on_docker_nodes(
    ui: &Ui,
    workspace: &Workspace,
    apps: &[Application<'_>],
    command: &str,
    is_stopped: bool,
) -> Result<Exit, Failure> {
    let (locked, exit) = lock(ui, workspace, apps, command).await?;
    let operator = Provenance::operator().unwrap_or_default();
    let (kind, done) = if is_stopped { ("stopped", "Stopped") } else { ("started", "Started") };
    for app in apps {
        let name = app.name();
        let mut nodes = app.nodes.clone();
        nodes.retain(|node| locked.connections().contains_key(*node));
        let step =
            |node| run_step(workspace, &locked, node, "pause", app.pause_script(is_stopped, &operator));
        let results = join_all(nodes.iter().copied().map(step)).await;
        results.into_iter().collect::<Result<(), _>>().map_err(|failure| {
            failure.hint(format!(
                "`{HACLUSTER} status` shows the state; fix the cause, and repeat `{HACLUSTER} {command}`"
            ))
        })?;
        ui.json(&json!({ "type": kind, "app": name, "hosts": nodes }))?;
        ui.print_success(&format!("{done} {name} on {}.", nodes.join(", ")))?;
    }
    Ok(exit)
}
