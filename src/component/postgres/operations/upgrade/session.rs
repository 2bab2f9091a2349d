//! The upgrade agents on all members, and the steps of an online upgrade.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::script::{FUNCTIONS, data_directory};
use crate::base::node_package;
use crate::component::pgbackrest::operations::repository::upgrade_stanza;
use crate::connection::host_agent::HostAgent;
use crate::exec::LockedHosts;
use crate::playbook::group::GroupId;
use crate::report::error::{Failure, Reason};
use crate::report::task_progress::TaskProgress;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

const AWAIT_PRIMARY: &str = "timeout 10 /usr/local/sbin/pgbouncer-pause while ''";
const RESUME_POOL: &str = "systemctl stop pgbouncer-pause 2>/dev/null || :";

/// The state of one member.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct MemberState {
    /// The version that Patroni is configured to run.
    pub version: u32,
    pub is_leader: bool,
    pub is_paused: bool,
    pub is_healthy: bool,
    #[serde(rename = "state")]
    pub record: Option<UpgradeRecord>,
}

/// A member's record of the copy that it keeps for another version.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct UpgradeRecord {
    /// The member that replicates between the versions. Only its `publisher` and `phase` are current.
    pub primary: String,
    pub publisher: u32,
    pub spare: u32,
    pub phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Phase {
    Copying,
    Replicating,
    Finishing,
}

pub(crate) struct UpgradeSession<'a> {
    pub ui: &'a Ui,
    pub workspace: &'a Workspace,
    pub hosts: LockedHosts,
    pub states: BTreeMap<String, MemberState>,
    agents: BTreeMap<String, HostAgent>,
    /// The member that performs the switch. Its agent ends first, because the others adapt to its result.
    pub primary: String,
}

impl<'a> UpgradeSession<'a> {
    /// Starts an agent on every member. All members must be among `hosts`.
    pub(crate) async fn open(
        ui: &'a Ui,
        workspace: &'a Workspace,
        hosts: LockedHosts,
    ) -> Result<Self, Failure> {
        let postgres = &workspace.inventory.postgres;
        let fields = json!({
            "port": postgres.port, "version": *postgres.version,
            "data": data_directory(&workspace.inventory), "stanza": workspace.name(),
        });
        let script = format!(
            "cd / && exec {}",
            node_package::command("upgrade_agent.requests", [&*fields.to_string()])
        );
        let mut agents = BTreeMap::new();
        for name in workspace.names_with_role("patroni") {
            let agent = HostAgent::start("upgrade agent", name, &hosts.connections()[name], &script).await?;
            agents.insert(name.to_owned(), agent);
        }
        let mut session =
            Self { ui, workspace, hosts, states: BTreeMap::new(), agents, primary: String::new() };
        session.call_all("begin", &json!({})).await?;
        session.inspect().await?;
        Ok(session)
    }

    pub(crate) async fn inspect(&mut self) -> Result<(), Failure> {
        for (name, agent) in &mut self.agents {
            self.states.insert(name.clone(), agent.call("inspect", json!({})).await?);
        }
        let leader = self.states.iter().find(|(_, state)| state.is_leader).map(|(name, _)| name.clone());
        self.primary = leader.or_else(|| Some(self.record()?.primary)).unwrap_or_default();
        Ok(())
    }

    /// Returns the record of the member that replicates between the versions.
    pub(crate) fn record(&self) -> Option<UpgradeRecord> {
        self.states
            .iter()
            .find_map(|(name, state)| state.record.clone().filter(|record| record.primary == *name))
    }

    pub(crate) fn has_copies(&self) -> bool {
        self.states.values().any(|state| state.record.is_some())
    }

    /// Calls the primary's agent, and shows its progress.
    pub(crate) async fn call<T: DeserializeOwned>(
        &mut self,
        method: &str,
        fields: Value,
    ) -> Result<T, Failure> {
        let no_primary = || Failure::new(Reason::Unsafe, "cannot upgrade: PostgreSQL has no primary");
        let agent = self.agents.get_mut(&self.primary).ok_or_else(no_primary)?;
        let progress = TaskProgress::start(self.ui, &self.primary, "upgrade");
        let result = agent.call_with_progress(method, fields, &progress).await;
        progress.finish();
        result
    }

    pub(crate) async fn call_all(&mut self, method: &str, fields: &Value) -> Result<(), Failure> {
        let calls = self.agents.values_mut().map(|agent| agent.call::<()>(method, fields.clone()));
        join_all(calls).await.into_iter().collect()
    }

    fn replicas(&mut self) -> impl Iterator<Item = &mut HostAgent> {
        let primary = &self.primary;
        self.agents.values_mut().filter(move |agent| agent.host != *primary)
    }

    /// Creates the primary's copy for the inventory's version, which then receives all changes.
    pub(crate) async fn copy(&mut self) -> Result<(), Failure> {
        self.call::<()>("record", json!({ "primary": self.primary })).await?;
        self.call("copy", json!({ "script": FUNCTIONS })).await
    }

    /// Gives the primary's copy a standby on each replica, and prepares the switch.
    pub(crate) async fn prepare_switch(&mut self) -> Result<(), Failure> {
        let hosts = self.workspace.hosts.iter().filter(|host| host.has("patroni"));
        let mut addresses: BTreeMap<_, _> = hosts.map(|host| (host.name.clone(), host.address)).collect();
        let (address, record) = (addresses.remove(&self.primary), json!({ "primary": self.primary }));
        self.call_all("record", &record).await?;
        let settings: Value = self.call("admit_replicas", json!({ "replicas": addresses })).await?;
        let fields = json!({ "address": address, "settings": settings });
        let progress = TaskProgress::start(self.ui, "replicas", "upgrade");
        let copies =
            self.replicas().map(|agent| agent.call_with_progress::<()>("follow", fields.clone(), &progress));
        let result: Result<(), Failure> = join_all(copies).await.into_iter().collect();
        progress.finish();
        result?;
        self.call("prepare_switch", json!({ "replicas": addresses.keys().collect::<Vec<_>>() })).await
    }

    /// Pauses the pools, and lets the copy take over. Returns the time until the pools were resumed.
    pub(crate) async fn switch(&mut self) -> Result<Duration, Failure> {
        let announced = self.hosts.announce_handover(GroupId::PATRONI, &self.primary).await;
        for warning in announced.map_err(|why| Failure::new(Reason::Unsafe, why))? {
            self.ui.print_error(&format!("warning: {warning}"));
        }
        let started = Instant::now();
        let switched = self.call::<bool>("switch", json!({})).await;
        // HAProxy, and a VIP that was not held, route to the primary only after Patroni has started.
        let is_routed = matches!(switched, Ok(true));
        if !is_routed {
            // Until then, HAProxy may still notice the restart and close its connections. `adopt` reports a failure.
            let _ = self.call::<()>("wait_until_running", json!({})).await;
        }
        let script =
            if is_routed { RESUME_POOL.to_owned() } else { format!("{AWAIT_PRIMARY}\n{RESUME_POOL}") };
        // A pool that is not reached resumes by itself.
        let pools = self.workspace.names_with_role("pgbouncer");
        join_all(pools.iter().map(|host| self.hosts.run(host, &script, Duration::from_secs(20)))).await;
        switched.map(|_| started.elapsed())
    }

    /// Makes every member run the version that etcd names. The replicas restart one at a time, so that synchronous
    /// replication keeps a standby.
    pub(crate) async fn adopt(&mut self) -> Result<(), Failure> {
        self.call::<()>("adopt", json!({})).await?;
        self.call::<()>("wait_until_running", json!({})).await?;
        self.call_all("retire", &json!({})).await?;
        for agent in self.replicas() {
            agent.call::<()>("adopt", json!({})).await?;
            agent.call::<()>("wait_until_running", json!({})).await?;
        }
        self.inspect().await
    }

    /// Moves the backups to the new version, and starts the replication to the previous one. The cluster serves
    /// either way, so failures are warnings.
    pub(crate) async fn finish_switch(&mut self) -> Result<(), Failure> {
        if self.workspace.inventory.has_built_in("backup") {
            if let Err(failure) = self.call::<()>("archive_previous_wal", json!({})).await {
                let cause = failure.message;
                self.ui.print_error(&format!(
                    "warning: the last WAL before the switch is not archived: {cause}"
                ));
            }
            upgrade_stanza(self.ui, self.workspace, &self.hosts, &self.primary).await;
        }
        if let Err(failure) = self.call::<()>("reverse", json!({})).await {
            let cause = failure.message;
            self.ui
                .print_error(&format!("warning: the previous version does not receive new writes: {cause}"));
        }
        self.call_all("enter_phase", &json!({ "is_finished": false })).await
    }

    /// Waits until the agents have cleaned up, and returns the lock.
    pub(crate) async fn close(mut self) -> LockedHosts {
        let first = self.agents.remove(&self.primary);
        for mut agent in first.into_iter().chain(self.agents.into_values()) {
            if let Some(warning) = agent.end().await {
                self.ui.print_error(&format!("warning: {warning}"));
            }
        }
        self.hosts
    }
}
