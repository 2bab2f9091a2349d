//! The `data` command, which lists, takes, tests and restores the backups of the declared stores.
//!
//! The work is done on the nodes, by the script and the units that `[data_backup]` installs. `restore` has
//! the commands that change a store's data, and `status` the lines that `hacluster status` shows.

mod list;
mod restore;
pub(crate) mod args;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::base::node_package;
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::cmd::data::args::{DataCommand, StoreSelection};
use crate::cmd::runtime::block_on;
use crate::connection::connect::{self, HostConnections};
use crate::exec::{Event, EventSink as _};
use crate::health::stores::PROGRAM;
use crate::playbook::CopyMethod;
use crate::playbook::expand::Store;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::Reporter;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The timeout of a transfer, long enough for terabytes over a slow link.
const TIMEOUT: Duration = Duration::from_hours(48);

pub(super) fn run(ui: &Ui, globals: &Globals, command: &DataCommand) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    let selected = |args: &StoreSelection| select(&workspace, args.store.as_deref(), args.on.as_deref());
    block_on(async {
        match command {
            DataCommand::List(args) => list::run(ui, &workspace, args).await,
            DataCommand::Backup(args) => run_units(ui, &workspace, &selected(args)?, "backup").await,
            DataCommand::Test(args) => run_units(ui, &workspace, &selected(args)?, "test").await,
            DataCommand::Restore(args) => restore::restore(ui, &workspace, args).await,
            DataCommand::Accept(args) => restore::accept(ui, &workspace, args).await,
        }
    })?
}

/// Returns the backed-up stores with this name on this node, or an error that explains why there is none.
fn select<'w>(
    workspace: &'w Workspace,
    name: Option<&str>,
    node: Option<&str>,
) -> Result<Vec<&'w Store>, Failure> {
    let named = || workspace.stores.iter().filter(move |store| name.is_none_or(|name| store.name == name));
    let is_on_node = |store: &&Store| node.is_none_or(|node| store.node == node);
    let stores: Vec<&Store> = named().filter(|store| store.is_backed_up).filter(is_on_node).collect();
    if !stores.is_empty() {
        return Ok(stores);
    }
    let usage = |message: String, hint: &str| Failure::new(Reason::Usage, message).hint(hint.to_owned());
    let enable = static_message!(
        "add the table [data_backup] without excluding the store, and run `{HACLUSTER} apply`"
    );
    Err(match (name, named().find(|store| !store.is_standby)) {
        (Some(name), None) => usage(
            format!("the inventory has no store named {name}"),
            "`hacluster explain data` lists the stores",
        ),
        (Some(name), Some(store)) if store.is_backed_up => usage(
            format!("{name} is not on {}", node.unwrap_or_default()),
            &format!("its nodes: {}", store.nodes.join(", ")),
        ),
        (Some(name), Some(store)) if store.copy == CopyMethod::None => usage(
            format!("[data_backup] does not handle {name}"),
            "`hacluster explain data` shows how that store is protected and restored",
        ),
        (Some(name), Some(_)) => usage(format!("{name} has no backups"), enable),
        (None, _) => usage("no selected store has backups".to_owned(), enable),
    })
}

/// The connections to the reachable nodes of some stores.
struct Nodes<'a> {
    ui: &'a Ui,
    connections: HostConnections,
}

impl<'a> Nodes<'a> {
    async fn connect(ui: &'a Ui, workspace: &Workspace, stores: &[&Store]) -> Result<Self, Failure> {
        let names: BTreeSet<&str> = stores.iter().map(|store| &*store.node).collect();
        let reached = connect::connect_with_progress(ui, workspace, &Vec::from_iter(names)).await?;
        Ok(Self { ui, connections: reached.ok })
    }

    /// Runs a script on the store's node, with a progress line, and returns its output.
    async fn run(&self, store: &Store, label: &str, script: &str) -> Result<String, Failure> {
        let Some(connection) = self.connections.get(&store.node) else {
            let message = format!("node {} of the store {} is unreachable", store.node, store.name);
            return Err(Failure::new(Reason::Unreachable, message));
        };
        let reporter = Reporter::for_read_only(self.ui);
        let steps = vec![format!("{label} {}", store.name)];
        reporter.event(Event::BatchStarted { host: store.node.clone(), steps });
        connection.run_checked(script, TIMEOUT).await.map_err(|why| Failure::on_host(&store.node, why))
    }

    /// Runs a command of the store's script.
    async fn call(&self, store: &Store, command: &str, arguments: &[&str]) -> Result<String, Failure> {
        let script = node_package::command(PROGRAM, [command, &store.name].iter().chain(arguments).copied());
        self.run(store, command, &script).await
    }

    async fn backups(&self, store: &Store) -> Result<Vec<Backup>, Failure> {
        serde_json::from_str(&self.call(store, "backups", &[]).await?).map_err(|error| {
            Failure::new(Reason::Host, format!("{}: cannot read the list of backups: {error}", store.node))
        })
    }
}

/// An entry of `hacluster-data backups`.
#[derive(Debug, Deserialize, Serialize)]
struct Backup {
    id: String,
    node: String,
    time: i64,
    /// Whether `latest` can mean this backup on the node that listed it.
    #[serde(skip_serializing)]
    is_latest: bool,
}

impl Backup {
    fn time_text(&self) -> String {
        Timestamp::from_second(self.time).unwrap_or_default().strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
    }
}

/// Runs the `backup` or `test` unit of each store, on one node at a time. A failure does not skip the other stores.
async fn run_units(ui: &Ui, workspace: &Workspace, stores: &[&Store], task: &str) -> Result<Exit, Failure> {
    let nodes = Nodes::connect(ui, workspace, stores).await?;
    let (mut failures, mut done) = (Vec::new(), BTreeSet::new());
    for store in stores {
        if store.is_replicated && done.contains(&store.name) {
            continue;
        }
        let script =
            format!("unit=hacluster-data-{task}@{}.service\n{}", store.name, include_str!("run_unit.sh"));
        match nodes.run(store, task, &script).await {
            // A replica prints nothing, because it leaves the backup to the primary.
            Ok(output) if output.trim().is_empty() => {}
            Ok(output) => {
                done.insert(&store.name);
                ui.json(&json!({ "type": format!("data_{task}"), "store": store.name, "node": store.node }))?;
                ui.print(&format!("{}: {}\n", store.node, output.trim().lines().last().unwrap_or_default()))?;
            }
            Err(failure) => failures.push((store, failure)),
        }
    }
    failures.retain(|(store, failure)| {
        !(store.is_replicated && failure.reason == Reason::Unreachable && done.contains(&store.name))
    });
    let skipped = stores.iter().find(|store| !done.contains(&store.name));
    let mut failures = failures.into_iter().map(|(_, failure)| failure);
    match (failures.next(), skipped) {
        (Some(first), _) => Err(failures.map(|other| other.message).fold(first, Failure::hint)),
        (None, Some(store)) => Err(Failure::new(
            Reason::Host,
            format!("no selected node took a {task} of {}", store.name),
        )
        .hint(format!(
            "only the primary of a replicated store takes its backups; `{HACLUSTER} status` shows that node"
        ))),
        (None, None) => Ok(Exit::Clean),
    }
}
