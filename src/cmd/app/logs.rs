//! `app logs`, which selects the logs of an application or its requests.

use crate::base::printed_command::HACLUSTER;
use crate::cmd::logs::{self, args::LogOptions};
use crate::component::app::operations::Application;
use crate::inventory::declaration::constraints::Runtime;
use crate::project::options::Globals;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

pub(super) fn run(
    ui: &Ui,
    globals: &Globals,
    workspace: &Workspace,
    name: &str,
    shows_requests: bool,
    options: &LogOptions,
) -> Result<Exit, Failure> {
    let apps = Application::with_processes(workspace, name)?;
    if shows_requests {
        return requests(ui, globals, workspace, &apps, options);
    }
    if apps[0].runtime == Runtime::Nomad {
        let node = workspace.names_with_role("nomad").first().copied().unwrap_or_default();
        return Err(Failure::new(Reason::Usage, "Nomad keeps the output of its containers itself")
            .hint(format!("run `nomad alloc logs -job app-{name}` as root on {node}")));
    }
    let components: Vec<String> = apps.iter().map(|app| format!("app-{}", app.name())).collect();
    logs::run(ui, globals, &components, options)
}

fn requests(
    ui: &Ui,
    globals: &Globals,
    workspace: &Workspace,
    apps: &[Application<'_>],
    options: &LogOptions,
) -> Result<Exit, Failure> {
    let (inventory, is_ingress) = (&workspace.inventory, apps[0].runtime == Runtime::Kubernetes);
    // A line names Traefik's router, or HAProxy's backend.
    let markers = |name: &str| {
        let of_edge = [format!("\"app-{name}@"), format!("\"app-{name}_"), format!(" app-{name}/")];
        if is_ingress {
            vec![format!("\"{name}-{name}-"), format!("\"websecure-{name}-{name}-")]
        } else {
            of_edge.into()
        }
    };
    let sites = apps.iter().filter(|app| app.table.values["worker"] != true);
    let markers: Vec<String> = sites.flat_map(|app| markers(app.name())).collect();
    if markers.is_empty() || (!is_ingress && !inventory.has_built_in("edge")) {
        return Err(Failure::new(
            Reason::Usage,
            format!("{} gets no requests through an edge", apps[0].name()),
        ));
    }
    let table = if is_ingress { "ingress" } else { "edge" };
    let remedy = format!("set log_requests = true in [{table}], and run `{HACLUSTER} apply`");
    if is_ingress && !inventory.ingress.log_requests {
        return Err(Failure::new(Reason::Usage, "the ingress does not log requests").hint(remedy));
    } else if inventory.setting("edge.log_requests") == Some(&false.into()) && !is_ingress {
        ui.note(&format!("The edge logs only failed requests. For all requests, {remedy}."));
    }
    let component = if is_ingress { logs::INGRESS_PODS } else { table };
    logs::run(ui, globals, &[component.to_owned()], &LogOptions { markers, ..options.clone() })
}
