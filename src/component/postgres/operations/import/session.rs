//! One run of `import`: the agent on the primary, the lock, the history record and Ctrl-C handling.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};

use super::responses::{ImportOutcome, ImportStatus};
use super::worker_log::{LOG_COMMAND, last_worker_error};
use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::connection::checkout::{self, UnlistedPolicy};
use crate::connection::connect;
use crate::connection::host_agent::HostAgent;
use crate::exec::{Operation, OperationOutcome, Provenance, listen_for_stop_signals, wait_for_signals};
use crate::facts::Needs;
use crate::inventory::Inventory;
use crate::playbook::group::GroupId;
use crate::project::state_dir::inventory_state_dir;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::task_progress::TaskProgress;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

pub(crate) struct ImportSession<'a> {
    pub ui: &'a Ui,
    pub workspace: &'a Workspace,
    /// The agent on the primary.
    pub agent: HostAgent,
    pub links: connect::HostConnections,
}

impl<'a> ImportSession<'a> {
    /// Finds the primary with the facts in `needs`, and starts the agent there. Nothing is locked yet.
    pub(crate) async fn open(
        ui: &'a Ui,
        workspace: &'a Workspace,
        needs: &BTreeMap<String, Needs>,
    ) -> Result<Self, Failure> {
        let (reached, observed) = connect::connect_and_observe_all(ui, workspace, needs).await?;
        checkout::check(ui, workspace, &reached.ok, UnlistedPolicy::Warn).await?;
        let primary = GroupId::PATRONI.leader_host(&observed.view).ok_or_else(|| {
            Failure::new(Reason::Unsafe, "cannot import: the cluster has no PostgreSQL primary").hint(
                format!("check the members with `{HACLUSTER} status`, or create the cluster with `{HACLUSTER} apply`"),
            )
        })?;
        let agent = start_agent(&workspace.inventory, &reached.ok, &primary).await?;
        Ok(Self { ui, workspace, agent, links: reached.ok })
    }

    /// Returns the free space, locales and extensions of each reachable member.
    pub(crate) async fn describe_members(&self) -> Result<BTreeMap<String, Value>, Failure> {
        let mut members = BTreeMap::new();
        for name in self.workspace.hosts.iter().filter(|host| host.has("patroni")).map(|host| &host.name) {
            if self.links.contains_key(name) {
                let mut agent = start_agent(&self.workspace.inventory, &self.links, name).await?;
                members.insert(name.clone(), agent.call("describe_host", json!({})).await?);
            } else {
                self.ui.note(&format!(
                    "warning: {name} is unreachable, so its disk space, locales and extensions are not checked"
                ));
            }
        }
        Ok(members)
    }

    /// Returns the unfinished imports. The problem of a stopped subscription includes its last error.
    pub(crate) async fn list_imports(&mut self) -> Result<Vec<ImportStatus>, Failure> {
        let mut imports: Vec<ImportStatus> = self.agent.call("status", json!({})).await?;
        for import in &mut imports {
            // The agent runs as postgres, which cannot read the journal.
            if let Some(subscription) = &import.stopped_subscription
                && let Some(link) = self.links.get(&self.agent.host)
                && let Ok(log) = link.run(LOG_COMMAND, Duration::from_secs(20), None).await
                && let Some(error) = last_worker_error(&log.stdout_text(), subscription)
            {
                import.problem = Some(format!("the subscription is not running: {error}"));
            }
        }
        Ok(imports)
    }

    /// Runs a request under the cluster lock, records it in the history as `command`, and passes its result
    /// to `report`. After Ctrl-C, waits for the agent's cleanup instead.
    pub(crate) async fn perform(
        mut self,
        command: String,
        (method, fields): (&str, Value),
        report: impl FnOnce(&ImportOutcome) -> Result<(), Failure>,
    ) -> Result<Exit, Failure> {
        let _lock = checkout::lock_cluster(self.ui, self.workspace, &self.links, "import").await?;
        let operation = Operation::start(
            &inventory_state_dir(&self.workspace.file),
            self.workspace.name(),
            command,
            Provenance::detect(&self.workspace.file),
        );
        let mut stops = listen_for_stop_signals();
        let progress = TaskProgress::start(self.ui, &self.agent.host, "import");
        let result = tokio::select! {
            result = self.agent.call_with_progress(method, fields, &progress) => Some(result),
            () = wait_for_signals(&mut stops, 1) => None,
        };
        progress.finish();
        let recorded = match result {
            Some(Ok(_)) => OperationOutcome::Succeeded,
            Some(Err(_)) => OperationOutcome::Failed,
            None => OperationOutcome::Interrupted,
        };
        if let Err(error) = operation.and_then(|operation| operation.finish(recorded)) {
            self.ui.print_error(&format!("warning: cannot record this run in the history: {error}"));
        }
        match result {
            Some(Err(failure)) if self.agent.is_lost() => Err(failure.hint(format!(
                "`{HACLUSTER} import status` shows the state of the import and the next step"
            ))),
            Some(result) => report(&result?).map(|()| Exit::Clean),
            None => Ok(tokio::select! {
                () = self.wait_for_cleanup() => Exit::Interrupted,
                () = wait_for_signals(&mut stops, 2) => Exit::Aborted,
            }),
        }
    }

    async fn wait_for_cleanup(&mut self) {
        self.ui.note("Interrupted. Waiting for the cleanup.");
        if let Some(warning) = self.agent.end().await {
            self.ui.print_error(&format!("warning: {warning}"));
        }
    }
}

async fn start_agent(
    inventory: &Inventory,
    links: &connect::HostConnections,
    host: &str,
) -> Result<HostAgent, Failure> {
    let unreachable = || Failure::new(Reason::Unreachable, format!("cannot import: {host} is unreachable"));
    let postgres = &inventory.context()["postgres"];
    let fields =
        json!({ "port": postgres["port"], "version": postgres["version"], "data": postgres["data"] });
    let script = format!(
        "cd / && exec setpriv --reuid=postgres --regid=postgres --init-groups --reset-env {}",
        node_package::command("import_agent.requests", [&*fields.to_string()])
    );
    HostAgent::start("import agent", host, links.get(host).ok_or_else(unreachable)?, &script).await
}
