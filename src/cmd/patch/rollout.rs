//! Carries out a confirmed patch: drains, updates and reboots each node, and waits for the cluster in between.

use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use serde_json::json;
use tokio::time::sleep;

use super::cluster_health::ClusterHealth;
use super::node_plan::NodePlan;
use super::node_state::{install_script, node_script};
use crate::cli::PatchArgs;
use crate::cmd::node::handover::{group_resources, handover_script};
use crate::component::k3s::operations::drain::NodeDrain;
use crate::component::nomad;
use crate::component::sentinel;
use crate::connection::connect;
use crate::error::{Exit, Failure, Reason};
use crate::exec::{DetachedStep, HostResults, LockedHosts, listen_for_stop_signals, wait_for_signals};
use crate::inventory::Host;
use crate::report::Reporter;
use crate::report::text::pluralize;
use crate::report::ui::Ui;
use crate::resource::Script;
use crate::secrets::Secrets;
use crate::workspace::Workspace;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The interval between the messages of a long wait.
const NOTE_INTERVAL: Duration = Duration::from_secs(15);
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);
/// The time limit for apt. It is generous, because stopping dpkg leaves packages half installed.
const INSTALL_TIMEOUT: Duration = Duration::from_hours(4);
const RESUME_HINT: &str = "run `hacluster patch` again to resume";

pub(super) struct Rollout<'a> {
    ui: &'a Ui,
    workspace: &'a Workspace,
    hosts: LockedHosts,
    timeout: Duration,
    allows_downtime: bool,
}

impl<'a> Rollout<'a> {
    pub(super) fn new(ui: &'a Ui, workspace: &'a Workspace, hosts: LockedHosts, args: &PatchArgs) -> Self {
        let timeout = Duration::from_secs(args.timeout.into());
        Self { ui, workspace, hosts, timeout, allows_downtime: args.allow_downtime }
    }

    /// Patches the nodes in order. The first Ctrl-C stops after the current node, and the second at once.
    pub(super) async fn run(mut self, plans: &[NodePlan<'_>]) -> Result<Exit, Failure> {
        let (ui, mut stops, mut is_stopping) = (self.ui, listen_for_stop_signals(), false);
        try_join_all(plans.iter().map(|plan| self.record_progress(plan.host, "queue"))).await?;
        for plan in plans {
            let name = &plan.host.name;
            if is_stopping {
                ui.print_error(&format!("interrupted before {name}: {RESUME_HINT}"));
                return Ok(Exit::Interrupted);
            }
            let mut work = pin!(self.patch_node(plan));
            let result = loop {
                tokio::select! {
                    result = &mut work => break result,
                    () = wait_for_signals(&mut stops, 1) => {}
                }
                if std::mem::replace(&mut is_stopping, true) {
                    ui.print_error(&format!("aborted while patching {name}: {RESUME_HINT}"));
                    return Ok(Exit::Aborted);
                }
                ui.print_error(&format!("stopping after {name}; press Ctrl-C again to exit now"));
            };
            result.map_err(|failure| {
                failure.hint(format!("the run stopped at {name}; fix the cause, then {RESUME_HINT}"))
            })?;
        }
        for problem in self.observe().await?.status.troubles {
            ui.print_error(&format!("warning: {problem}"));
        }
        ui.print_success(&format!("Patched {}.\n", pluralize(plans.len(), "node")))?;
        Ok(Exit::Clean)
    }

    async fn patch_node(&mut self, plan: &NodePlan<'_>) -> Result<(), Failure> {
        let (host, started) = (plan.host, Instant::now());
        if plan.state.needs_reboot() {
            match self.prepare_reboot(plan).await {
                Ok(boot_id) => self.reboot(host, &boot_id).await?,
                // The node is still running, so it can take its pods back.
                Err(failure) => {
                    let uncordon_error = self.uncordon(host).await.err().map(|error| error.message);
                    return Err(uncordon_error.into_iter().fold(failure, Failure::hint));
                }
            }
        }
        let goal = format!("{} to become healthy", host.name);
        self.wait_for(&goal, ClusterHealth::check_nodes).await?;
        self.uncordon(host).await?;
        self.wait_for(&goal, ClusterHealth::check_everything).await?;
        self.record_progress(host, "finish").await?;
        self.report(host, "done", &format!("patched and healthy ({} s)", started.elapsed().as_secs()));
        Ok(())
    }

    /// Moves all work off the node and installs its updates. Returns the node's boot id.
    async fn prepare_reboot(&mut self, plan: &NodePlan<'_>) -> Result<String, Failure> {
        let (host, workspace) = (plan.host, self.workspace);
        self.record_progress(host, "save_progress started").await?;
        let observed = self.hand_over(host).await?.observed;
        if let Some(drain) = NodeDrain::new(&workspace.hosts, host) {
            self.report(host, "drain", "draining the Kubernetes node");
            let (action, script) = (format!("drain {}", host.name), drain.drain_script(self.timeout));
            self.run_step(drain.server, &action, script, self.timeout + COMMAND_TIMEOUT).await?;
        }
        if let Some(script) = nomad::operations::drain_script(&workspace.inventory, host) {
            self.report(host, "drain", "draining the Nomad client");
            self.run_step(
                &host.name,
                &format!("drain {}", host.name),
                script,
                self.timeout + COMMAND_TIMEOUT,
            )
            .await?;
        }
        if let count @ 1.. = plan.state.updates.len() {
            self.report(host, "install", &format!("installing {}", pluralize(count, "update")));
        }
        // This step also runs without updates, to complete an installation that was interrupted.
        let action = format!("install the updates on {}", host.name);
        self.run_step(&host.name, &action, install_script(workspace, &observed, &host.name), INSTALL_TIMEOUT)
            .await?;
        // In the meantime, another node may have failed, or a leader role may have returned.
        let health = self.hand_over(host).await?;
        Ok(health.observed.facts[&host.name].identity.boot_id.clone())
    }

    /// Moves the node's leader roles away. Returns the observation that shows that the node can go down.
    async fn hand_over(&mut self, host: &Host) -> Result<ClusterHealth<'a>, Failure> {
        let (workspace, name, allows_downtime) = (self.workspace, &host.name, self.allows_downtime);
        let can_stop = |health: &ClusterHealth<'_>| health.check_can_stop(host, allows_downtime);
        let (goal, started) = (format!("the cluster to tolerate the reboot of {name}"), Instant::now());
        loop {
            let health = self.wait_for(&goal, can_stop).await?;
            let redis_script = sentinel::operations::handover_script(&workspace.inventory);
            if let Some(script) = redis_script.filter(|_| health.is_redis_primary(host)) {
                self.report(host, "handover", "moving the Redis primary to another node");
                self.run_command(name, "move the Redis primary", &script).await?;
            } else if let Ok(Some((group, handover))) = health.next_handover(host) {
                let members = group_resources(workspace, name, None);
                let script = handover_script(workspace, &members, &health.observed, group, &handover)?;
                let description = format!("{} {} to {}", group.name(), handover.operation, handover.to);
                self.report(host, "handover", &description);
                for warning in self.hosts.announce_handover(group, name).await {
                    self.ui.print_error(&format!("warning: {warning}"));
                }
                self.run_command(name, &format!("perform the {description}"), &script).await?;
                let has_moved = |health: &ClusterHealth<'_>| match group.leader_host(&health.observed.view) {
                    Some(leader) if leader != *name => Ok(()),
                    _ => Err(group.describe_members(&health.observed.view)),
                };
                self.wait_for(&format!("the {description}"), has_moved).await?;
            } else {
                return Ok(health);
            }
            if started.elapsed() > self.timeout + COMMAND_TIMEOUT {
                return Err(Failure::new(
                    Reason::Unsafe,
                    format!("timed out moving the leader roles off {name}"),
                ));
            }
        }
    }

    /// Reboots the node, and locks it again as soon as it runs with another boot id.
    async fn reboot(&mut self, host: &Host, old_boot_id: &str) -> Result<(), Failure> {
        let name = &host.name;
        self.report(host, "reboot", "rebooting");
        // The shutdown may end the session before systemctl exits, so only systemctl's own error counts.
        let request = self.hosts.run(name, "systemctl reboot", Duration::from_secs(20)).await;
        if let Some(output) = request.ok().filter(|output| output.status == 1) {
            return Err(Failure::new(
                Reason::Host,
                format!("cannot reboot {name}: {}", output.redacted_error_text()),
            ));
        }
        let mut wait = Wait::new(format!("{name} to reboot"), self.timeout, Reason::Unreachable);
        while let Err(state) = self.reconnect_after_reboot(name, old_boot_id).await {
            wait.pause(self.ui, &state).await?;
        }
        Ok(())
    }

    async fn reconnect_after_reboot(&mut self, name: &str, old_boot_id: &str) -> Result<(), String> {
        let connection = self.hosts.connections()[name].reopen().await.map_err(|error| error.to_string())?;
        let output =
            connection.run("cat /proc/sys/kernel/random/boot_id", Duration::from_secs(10), None).await;
        let output = output.map_err(|error| error.to_string())?;
        if !output.success() || output.stdout_text().trim() == old_boot_id {
            return Err("the node has not shut down yet".to_owned());
        }
        self.hosts.relock(name, connection).await.map_err(|error| error.to_string())
    }

    async fn uncordon(&self, host: &Host) -> Result<(), Failure> {
        if let Some(script) = nomad::operations::undrain_script(&self.workspace.inventory, host) {
            self.run_command(&host.name, "end the drain", &script).await?;
        }
        let Some(drain) = NodeDrain::new(&self.workspace.hosts, host) else { return Ok(()) };
        self.run_command(drain.server, &format!("uncordon {}", host.name), &drain.uncordon_script()).await
    }

    async fn observe(&self) -> Result<ClusterHealth<'a>, Failure> {
        let reached = HostResults { ok: self.hosts.connections().clone(), ..HostResults::default() };
        ClusterHealth::observe(self.workspace, &connect::probers_for(&reached)).await
    }

    /// Observes the cluster until `check` passes, and returns that observation.
    async fn wait_for(
        &mut self,
        goal: &str,
        check: impl Fn(&ClusterHealth<'a>) -> Result<(), String>,
    ) -> Result<ClusterHealth<'a>, Failure> {
        let mut wait = Wait::new(goal.to_owned(), self.timeout, Reason::Unsafe);
        loop {
            let health = self.observe().await?;
            let Err(state) = check(&health) else { return Ok(health) };
            wait.pause(self.ui, &state).await?;
            // Other connections can break too, for example if the rebooted node is their jump host. A node
            // that cannot be locked again stays unreachable, which the next observation reports.
            for name in health.observed.unreachable.keys() {
                if let Ok(connection) = self.hosts.connections()[name].reopen().await {
                    let _ = self.hosts.relock(name, connection).await;
                }
            }
        }
    }

    async fn record_progress(&self, host: &Host, command: &str) -> Result<(), Failure> {
        self.run_command(&host.name, "record the progress", &node_script(command)).await
    }

    /// Runs a short script in the SSH session. `action` completes the error message "cannot ...".
    async fn run_command(&self, host: &str, action: &str, script: &Script) -> Result<(), Failure> {
        let failed = |why: String| Failure::new(Reason::Host, format!("{host}: cannot {action}: {why}"));
        let output = self.hosts.run(host, &script.standalone(None), COMMAND_TIMEOUT).await.map_err(failed)?;
        if output.success() { Ok(()) } else { Err(failed(output.redacted_error_text())) }
    }

    /// Runs a long script that must survive the loss of the SSH session, and shows its progress.
    async fn run_step(
        &self,
        host: &str,
        action: &str,
        script: Script,
        timeout: Duration,
    ) -> Result<(), Failure> {
        let proxy = self.workspace.inventory.network.proxy.as_deref().map(str::to_owned);
        let step = DetachedStep {
            name: "patch",
            script,
            timeout,
            proxy,
            known_secrets: self.workspace.secrets.as_deref().map(Secrets::mask).unwrap_or_default(),
        };
        let reporter = Reporter::for_read_only(self.ui);
        let result = self.hosts.run_detached(host, step, &reporter).await;
        reporter.finish();
        result.map_err(|why| Failure::new(Reason::Host, format!("cannot {action}: {why}")))
    }

    /// Prints the start of a phase. Errors are ignored, because a closed output must not strand a node.
    fn report(&self, host: &Host, phase: &str, message: &str) {
        let _ = self.ui.json(
            &json!({ "type": "patch_progress", "host": host.name, "phase": phase, "message": message }),
        );
        let _ = self.ui.print_success(&format!("{}: {message}\n", host.name));
    }
}

/// The deadline and the progress messages of a polling loop.
struct Wait {
    goal: String,
    timeout: Duration,
    /// The reason of the failure after the timeout.
    reason: Reason,
    started: Instant,
    last_note: Instant,
}

impl Wait {
    fn new(goal: String, timeout: Duration, reason: Reason) -> Self {
        Self { goal, timeout, reason, started: Instant::now(), last_note: Instant::now() }
    }

    /// Sleeps until the next poll, or fails with the last observed `state` after the timeout.
    async fn pause(&mut self, ui: &Ui, state: &str) -> Result<(), Failure> {
        let (goal, seconds) = (&self.goal, self.started.elapsed().as_secs());
        if self.started.elapsed() > self.timeout {
            return Err(Failure::new(
                self.reason,
                format!("timed out after {seconds} s waiting for {goal}: {state}"),
            ));
        }
        if self.last_note.elapsed() > NOTE_INTERVAL {
            ui.note(&format!(
                "waiting for {goal} ({seconds} s): {}",
                state.lines().next().unwrap_or_default()
            ));
            self.last_note = Instant::now();
        }
        sleep(POLL_INTERVAL).await;
        Ok(())
    }
}
