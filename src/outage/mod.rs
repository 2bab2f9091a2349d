//! The procedure that takes a node out of service, which `patch`, `node drain` and `node remove` share.
//!
//! Under the cluster lock, [`Outage::take_out`] waits until a fresh `ClusterHealth` shows that the cluster can
//! run without the node and that no backup is running. It then moves the node's leader roles, and drains its
//! Kubernetes and Nomad workloads. [`Outage::return_to_service`] ends the drains. The leader roles stay where
//! they are, because moving them again would interrupt clients again.

pub(crate) mod cluster_health;
pub(crate) mod handover;
pub(crate) mod wait;
mod running_backups;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::json;

use crate::component::k3s::operations::drain::NodeDrain;
use crate::component::patroni::synchronous::AWAIT_COPIES;
use crate::component::{nomad, sentinel};
use crate::connection::connect;
use crate::exec::{DetachedStep, HostResults, LockedHosts};
use crate::inventory::Host;
use crate::plan::Unreachable;
use crate::playbook::group::{GroupId, Handover};
use crate::playbook::resource::Script;
use crate::report::Reporter;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::Secrets;
use crate::transport::Prober;
use crate::workspace::Workspace;
use cluster_health::{ClusterHealth, OutageKind};
use handover::handover_script;
use wait::Wait;

const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

/// A command that holds the cluster lock while it takes nodes out of service.
pub(crate) struct Outage<'a> {
    pub ui: &'a Ui,
    pub workspace: &'a Workspace,
    pub hosts: LockedHosts,
    /// The hosts that could not be locked.
    pub unreachable: BTreeMap<String, Unreachable>,
    pub kind: OutageKind,
    /// The time limit for each wait and each drain.
    pub timeout: Duration,
}

impl<'a> Outage<'a> {
    /// Moves all work off the node, and then runs `work`. Returns the observation that shows that the node can
    /// go down. After a failure, the node returns to service.
    pub(crate) async fn take_out(
        &mut self,
        host: &Host,
        work: impl AsyncFnOnce(&Self, &ClusterHealth<'a>) -> Result<(), Failure>,
    ) -> Result<ClusterHealth<'a>, Failure> {
        let result = async {
            let health = self.hand_over(host).await?;
            self.drain_workloads(host, &health).await?;
            work(self, &health).await?;
            // In the meantime, another node may have failed, a backup may have started, or a leader role may
            // have returned.
            self.hand_over(host).await
        };
        match result.await {
            Ok(health) => Ok(health),
            Err(failure) => {
                let undo_error = self.return_to_service(host).await.err().map(|error| error.message);
                Err(undo_error.into_iter().fold(failure, Failure::hint))
            }
        }
    }

    /// Lets the node run workloads again. A drain that an administrator started stays in effect.
    pub(crate) async fn return_to_service(&self, host: &Host) -> Result<(), Failure> {
        let mut result = Ok(());
        if let Some(script) = nomad::operations::undrain_script(&self.workspace.inventory, host) {
            result = self.run_command(&host.name, "end the drain", &script).await;
        }
        if let Some(drain) = NodeDrain::new(&self.workspace.hosts, host)
            && let Some(server) = drain.server(&self.observe().await?.observed.view)
        {
            self.run_command(server, &format!("uncordon {}", host.name), &drain.uncordon_script()).await?;
        }
        result
    }

    /// Moves the node's leader roles away. Returns the observation that shows that the node can go down.
    async fn hand_over(&mut self, host: &Host) -> Result<ClusterHealth<'a>, Failure> {
        let (name, kind, started) = (&host.name, self.kind, Instant::now());
        let can_stop = |health: &ClusterHealth<'_>| {
            health.check_can_stop(host, kind)?;
            running_backups::check_none(&health.observed)
        };
        let goal = format!("the cluster to tolerate the {} of {name}", kind.noun());
        loop {
            let health = self.wait_for(&goal, can_stop).await?;
            let redis_script = sentinel::operations::handover_script(&self.workspace.inventory);
            if let Some(script) = redis_script.filter(|_| health.is_redis_primary(host)) {
                self.report(host, "handover", "moving the Redis primary to another node");
                self.run_command(name, "move the Redis primary", &script).await?;
            } else if let Ok(Some((group, handover))) = health.next_handover(host) {
                self.move_leader(host, &health, group, &handover).await?;
            } else {
                if host.has("patroni") && self.workspace.inventory.postgres.synchronous {
                    let action = "wait for the other synchronous standbys";
                    self.run_command(name, action, &Script::new(AWAIT_COPIES)).await?;
                }
                return Ok(health);
            }
            if started.elapsed() > self.timeout + COMMAND_TIMEOUT {
                let message = format!("timed out moving the leader roles off {name}");
                return Err(Failure::new(Reason::Unsafe, message));
            }
        }
    }

    async fn move_leader(
        &mut self,
        host: &Host,
        health: &ClusterHealth<'a>,
        group: GroupId,
        handover: &Handover,
    ) -> Result<(), Failure> {
        let (workspace, name) = (self.workspace, &host.name);
        let script = handover_script(workspace, name, &health.observed, group, handover)?;
        let description = format!("{} {} to {}", group.name(), handover.operation, handover.to);
        self.report(host, "handover", &description);
        let warnings = self.hosts.announce_handover(group, name).await;
        for warning in warnings.map_err(|why| Failure::new(Reason::Unsafe, why))? {
            self.ui.print_error(&format!("warning: {warning}"));
        }
        self.run_command(name, &format!("perform the {description}"), &script).await?;
        let has_moved = |health: &ClusterHealth<'_>| {
            let view = &health.observed.view;
            match group.leader_host(view) {
                Some(leader) if leader != *name && group.is_healthy(view) => Ok(()),
                _ => Err(group.describe_members(view)),
            }
        };
        self.wait_for(&format!("the {description}"), has_moved).await.map(drop)
    }

    async fn drain_workloads(&self, host: &Host, health: &ClusterHealth<'a>) -> Result<(), Failure> {
        let (action, limit) = (format!("drain {}", host.name), self.timeout + COMMAND_TIMEOUT);
        if let Some(drain) = NodeDrain::new(&self.workspace.hosts, host)
            && let Some(server) = drain.server(&health.observed.view)
        {
            self.report(host, "drain", "draining the Kubernetes node");
            self.run_step(server, &action, drain.drain_script(self.timeout), limit).await?;
        }
        if let Some(script) = nomad::operations::drain_script(&self.workspace.inventory, host) {
            self.report(host, "drain", "draining the Nomad client");
            self.run_step(&host.name, &action, script, limit).await?;
        }
        Ok(())
    }

    pub(crate) fn probers(&self) -> HostResults<Prober> {
        connect::probers_for(&HostResults {
            ok: self.hosts.connections().clone(),
            failed: self.unreachable.clone(),
        })
    }

    pub(crate) async fn observe(&self) -> Result<ClusterHealth<'a>, Failure> {
        ClusterHealth::observe(self.workspace, &self.probers(), self.kind).await
    }

    /// Observes the cluster until `check` passes, and returns that observation.
    pub(crate) async fn wait_for(
        &mut self,
        goal: &str,
        check: impl Fn(&ClusterHealth<'a>) -> Result<(), String>,
    ) -> Result<ClusterHealth<'a>, Failure> {
        let mut wait = Wait::new(goal.to_owned(), self.timeout, Reason::Unsafe);
        loop {
            let health = self.observe().await?;
            let Err(state) = check(&health) else { return Ok(health) };
            wait.pause(self.ui, &state).await?;
            // Other connections can break too, for example if a rebooted node is their jump host. A node
            // that cannot be locked again stays unreachable, which the next observation reports.
            for name in health.observed.unreachable.keys() {
                if let Some(broken) = self.hosts.connections().get(name)
                    && let Ok(connection) = broken.reopen().await
                {
                    let _ = self.hosts.relock(name, connection).await;
                }
            }
        }
    }

    /// Runs a short script in the SSH session. `action` completes the error message "cannot ...".
    pub(crate) async fn run_command(&self, host: &str, action: &str, script: &Script) -> Result<(), Failure> {
        let result = self.hosts.run_checked(host, &script.standalone(None), COMMAND_TIMEOUT).await;
        result.map(drop).map_err(|error| Failure::on_host(host, format!("cannot {action}: {}", error.cause)))
    }

    /// Runs a long script that must survive the loss of the SSH session, and shows its progress.
    pub(crate) async fn run_step(
        &self,
        host: &str,
        action: &str,
        script: Script,
        timeout: Duration,
    ) -> Result<(), Failure> {
        let step = DetachedStep {
            name: self.kind.command(),
            script,
            timeout,
            proxy: self.workspace.inventory.network.proxy.as_deref().map(str::to_owned),
            known_secrets: self.workspace.secrets.as_deref().map_or_default(Secrets::mask),
        };
        let reporter = Reporter::for_read_only(self.ui);
        let result = self.hosts.run_detached(host, step, &reporter).await;
        reporter.finish();
        result.map_err(|why| Failure::new(Reason::Host, format!("cannot {action}: {why}")))
    }

    /// Prints the start of a phase. Errors are ignored, because a closed output must not strand a node.
    pub(crate) fn report(&self, host: &Host, phase: &str, message: &str) {
        let record_type = format!("{}_progress", self.kind.command());
        let record = json!({ "type": record_type, "host": host.name, "phase": phase, "message": message });
        let _ = self.ui.json(&record);
        let _ = self.ui.print_success(&format!("{}: {message}\n", host.name));
    }
}
