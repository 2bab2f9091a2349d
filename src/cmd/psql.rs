//! `psql`: runs psql on a node over SSH, as the superuser with peer authentication.

use clap::Args;

use super::runtime::block_on;
use super::{branch, ssh};
use crate::base::shell::words;
use crate::component::pgbackrest::Instance;
use crate::inventory::Host;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::tolerant_load;

/// Open psql on the primary as the superuser.
///
/// psql runs on the node over SSH, so it needs no password or local client. To run a local file, use
/// `hacluster psql <FILE`. The exit code is that of psql.
#[derive(Debug, Args)]
pub(crate) struct PsqlArgs {
    /// Connect to this node instead of the primary.
    #[arg(long, value_name = "NODE")]
    pub(crate) on: Option<String>,
    /// Connect to a component, such as timescaledb, instead of the cluster.
    #[arg(long, value_name = "COMPONENT")]
    pub(crate) component: Option<String>,
    /// Connect to this branch instead of the cluster.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["on", "component"])]
    pub(crate) branch: Option<String>,
    /// Arguments for psql, such as a database name or `-c SQL`.
    ///
    /// Put `--` first if they begin with a flag that hacluster also has: -f, -h, -q, -v or -V.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) arguments: Vec<String>,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &PsqlArgs) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    workspace.check_hosts(&args.on)?;
    if let Some(name) = &args.branch {
        let (branch, _) = block_on(branch::find(ui, &workspace, name))??;
        let server = format!("-h {} -p {}", branch.socket_directory(), branch.port);
        return Err(ssh::exec_as_root(
            ui,
            &workspace,
            &branch.host,
            &remote_command(&server, &args.arguments),
        ));
    }
    let instance = find_instance(&workspace, args.component.as_deref())?;
    let members: Vec<&Host> = workspace.hosts.iter().filter(|host| instance.runs_on(host)).collect();
    let name = match (&args.on, &members[..]) {
        (Some(name), _) => name.clone(),
        (None, [only]) => only.name.clone(),
        (None, _) => ssh::find_primary(ui, &workspace)
            .map_err(|failure| failure.hint("to connect to a specific node, use --on NODE"))?,
    };
    let Some(host) = members.iter().find(|host| host.name == name) else {
        let names: Vec<&str> = members.iter().map(|host| host.name.as_str()).collect();
        let failure = Failure::new(Reason::Usage, format!("{name} does not run {}", instance.title()));
        return Err(failure.hint(format!("choose one of: {}", names.join(", "))));
    };
    Err(ssh::exec_as_root(
        ui,
        &workspace,
        &host.name,
        &remote_command(&format!("-p {}", instance.port), &args.arguments),
    ))
}

pub(super) fn find_instance(cluster: &Cluster, component: Option<&str>) -> Result<Instance, Failure> {
    let name = component.unwrap_or("postgres");
    let name_of = |instance: &Instance| instance.component().unwrap_or("postgres");
    let mut instances = Instance::all(&cluster.inventory);
    instances.retain(|instance| cluster.hosts.iter().any(|host| instance.runs_on(host)));
    let names = instances.iter().map(name_of).collect::<Vec<_>>().join(", ");
    instances.into_iter().find(|instance| name_of(instance) == name).ok_or_else(|| {
        let failure =
            Failure::new(Reason::Usage, format!("the inventory has no PostgreSQL instance named {name:?}"));
        if names.is_empty() { failure } else { failure.hint(format!("--component accepts: {names}")) }
    })
}

fn remote_command(server: &str, arguments: &[String]) -> String {
    format!(
        "setpriv --reuid=postgres --regid=postgres --init-groups --reset-env \
         env --chdir=/var/lib/postgresql LANG=C.UTF-8 psql {server} {}",
        words(arguments.iter().map(String::as_str))
    )
}
