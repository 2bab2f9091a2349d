//! The `kubeconfig` command, which fetches credentials for using kubectl from this machine. It
//! changes nothing on the hosts.

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use crate::base::printed_command::HACLUSTER;
use crate::base::replace::replace_file;
use crate::cmd::runtime::block_on;
use crate::component::k3s::kubeconfig::{PATH, for_remote_use};
use crate::component::k3s::operations::kubectl;
use crate::connection::connect;
use crate::facts::{Fact, Needs};
use crate::inventory::Host;
use crate::inventory::Inventory;
use crate::plan::ObservedState;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// Print an admin kubeconfig for the Kubernetes cluster.
///
/// The credentials grant full access to the cluster.
#[derive(Debug, Args)]
pub(crate) struct KubeconfigArgs {
    /// Write to this file instead, readable only by you.
    #[arg(short, long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Merge into $KUBECONFIG or ~/.kube/config.
    #[arg(long, conflicts_with = "out")]
    pub(crate) merge: bool,
    /// Set the context name [default: the cluster name].
    #[arg(long, value_name = "NAME")]
    pub(crate) context: Option<String>,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &KubeconfigArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    let servers: Vec<&Host> = workspace.hosts.iter().filter(|host| host.has("k3s")).collect();
    if servers.is_empty() {
        let message = format!("Kubernetes is not configured in {}", globals.file.display());
        return Err(Failure::new(Reason::Usage, message).hint("add a [k3s] table to enable Kubernetes"));
    }
    let name = args.context.as_deref().unwrap_or(workspace.name());
    let needs = Needs { contents: [PATH.to_owned()].into(), ..Needs::default() };
    let observed =
        block_on(connect::observe_hosts(ui, &workspace, &needs.on(&workspace.names_with_role("k3s"))))??;
    let text = build_kubeconfig(&workspace.inventory, &servers, name, &observed)?;
    if args.merge {
        let path = kubectl::default_kubeconfig_path();
        write_kubeconfig(ui, &path, &kubectl::merge_kubeconfig("kubectl", &path, &text)?)?;
        ui.print_success(&format!("kubectl --context {name} get nodes\n"))?;
    } else if let Some(path) = &args.out {
        write_kubeconfig(ui, path, &text)?;
        ui.print_success(&format!("kubectl --kubeconfig {} get nodes\n", path.display()))?;
    } else {
        ui.json(&json!({ "type": "kubeconfig", "text": text }))?;
        ui.print(&text)?;
    }
    Ok(Exit::Clean)
}

/// Returns the kubeconfig for the control machine. It can be built from any K3s server's kubeconfig, because
/// all servers share one CA.
fn build_kubeconfig(
    inventory: &Inventory,
    servers: &[&Host],
    name: &str,
    observed: &ObservedState,
) -> Result<String, Failure> {
    let server_config = |host: &&Host| match observed.facts.get(&host.name)?.contents.get(PATH) {
        Some(Fact::Present(text)) => Some((host.address, text.clone())),
        _ => None,
    };
    let Some((address, config)) = servers.iter().find_map(server_config) else {
        let message = format!("no reachable K3s server has {PATH}");
        return Err(
            Failure::new(Reason::Usage, message).hint(format!("run `{HACLUSTER} apply` to install K3s"))
        );
    };
    let address = inventory.vip.kubernetes.unwrap_or(address);
    let url = format!("https://{address}:{}", inventory.k3s.port);
    Ok(for_remote_use(&config, name, &url))
}

fn write_kubeconfig(ui: &Ui, path: &Path, text: &str) -> Result<(), Failure> {
    let failed = |error: std::io::Error| {
        Failure::new(Reason::Usage, format!("cannot write {}: {error}", path.display()))
    };
    replace_file(path, text).map_err(failed)?;
    Ok(ui.json(&json!({ "type": "kubeconfig", "path": path }))?)
}
