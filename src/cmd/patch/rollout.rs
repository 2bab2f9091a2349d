//! Carries out a confirmed patch: drains, updates and reboots each node, and waits for the cluster in between.

use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;

use super::node_plan::NodePlan;
use super::node_state::{install_script, node_script};
use super::unattended::check_window;
use super::window::Window;
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::exec::{listen_for_stop_signals, wait_for_signals};
use crate::inventory::Host;
use crate::outage::Outage;
use crate::outage::cluster_health::ClusterHealth;
use crate::outage::wait::Wait;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::text::pluralize;

/// The time limit for apt. It is generous, because stopping dpkg leaves packages half installed.
const INSTALL_TIMEOUT: Duration = Duration::from_hours(4);
fn resume_hint() -> &'static str {
    static_message!("run `{HACLUSTER} patch` again to resume")
}

pub(super) struct Rollout<'a> {
    pub outage: Outage<'a>,
    pub window: Option<Window>,
}

impl Rollout<'_> {
    /// Patches the nodes in order. The first Ctrl-C stops after the current node, and the second at once.
    pub(super) async fn run(mut self, plans: &[NodePlan<'_>]) -> Result<Exit, Failure> {
        let (ui, mut stops, mut is_stopping) = (self.outage.ui, listen_for_stop_signals(), false);
        try_join_all(plans.iter().map(|plan| self.record_progress(plan.host, "queue"))).await?;
        for plan in plans {
            let name = &plan.host.name;
            if is_stopping {
                ui.print_error(&format!("interrupted before {name}: {}", resume_hint()));
                return Ok(Exit::Interrupted);
            }
            check_window(self.window)
                .map_err(|failure| failure.hint(format!("the run stopped before {name}")))?;
            let mut work = pin!(self.patch_node(plan));
            let result = loop {
                tokio::select! {
                    result = &mut work => break result,
                    () = wait_for_signals(&mut stops, 1) => {}
                }
                if std::mem::replace(&mut is_stopping, true) {
                    ui.print_error(&format!("aborted while patching {name}: {}", resume_hint()));
                    return Ok(Exit::Aborted);
                }
                ui.print_error(&format!("stopping after {name}; press Ctrl-C again to exit now"));
            };
            result.map_err(|failure| {
                failure.hint(format!("the run stopped at {name}; fix the cause, then {}", resume_hint()))
            })?;
        }
        for problem in self.outage.observe().await?.status.problems {
            ui.print_error(&format!("warning: {problem}"));
        }
        ui.print_success(&format!("Patched {}.\n", pluralize(plans.len(), "node")))?;
        Ok(Exit::Clean)
    }

    async fn patch_node(&mut self, plan: &NodePlan<'_>) -> Result<(), Failure> {
        let (host, started) = (plan.host, Instant::now());
        if plan.state.needs_reboot() {
            let boot_id = self.prepare_reboot(plan).await?;
            self.reboot(host, &boot_id).await?;
        }
        let goal = format!("{} to become healthy", host.name);
        self.outage.wait_for(&goal, ClusterHealth::check_nodes).await?;
        self.outage.return_to_service(host).await?;
        self.outage.wait_for(&goal, ClusterHealth::check_everything).await?;
        self.record_progress(host, "finish").await?;
        self.outage.report(host, "done", &format!("patched and healthy ({} s)", started.elapsed().as_secs()));
        Ok(())
    }

    /// Moves all work off the node and installs its updates. Returns the node's boot id.
    async fn prepare_reboot(&mut self, plan: &NodePlan<'_>) -> Result<String, Failure> {
        let host = plan.host;
        self.record_progress(host, "save_progress started").await?;
        let install = async |outage: &Outage<'_>, health: &ClusterHealth<'_>| {
            if let count @ 1.. = plan.state.updates.len() {
                outage.report(host, "install", &format!("installing {}", pluralize(count, "update")));
            }
            // This step also runs without updates, to complete an installation that was interrupted.
            let script = install_script(outage.workspace, &health.observed, &host.name);
            let action = format!("install the updates on {}", host.name);
            outage.run_step(&host.name, &action, script, INSTALL_TIMEOUT).await
        };
        let health = self.outage.take_out(host, install).await?;
        Ok(health.observed.facts[&host.name].identity.boot_id.clone())
    }

    /// Reboots the node, and locks it again as soon as it runs with another boot id.
    async fn reboot(&mut self, host: &Host, old_boot_id: &str) -> Result<(), Failure> {
        let name = &host.name;
        self.outage.report(host, "reboot", "rebooting");
        // The shutdown may end the session before systemctl exits, so only systemctl's own error counts.
        let request = self.outage.hosts.run(name, "systemctl reboot", Duration::from_secs(20)).await;
        if let Some(output) = request.ok().filter(|output| output.status == 1) {
            return Err(Failure::new(
                Reason::Host,
                format!("cannot reboot {name}: {}", output.redacted_error_text()),
            ));
        }
        let mut wait = Wait::new(format!("{name} to reboot"), self.outage.timeout, Reason::Unreachable);
        while let Err(state) = self.reconnect_after_reboot(name, old_boot_id).await {
            wait.pause(self.outage.ui, &state).await?;
        }
        Ok(())
    }

    async fn reconnect_after_reboot(&mut self, name: &str, old_boot_id: &str) -> Result<(), String> {
        let connection =
            self.outage.hosts.connections()[name].reopen().await.map_err(|error| error.to_string())?;
        let output =
            connection.run("cat /proc/sys/kernel/random/boot_id", Duration::from_secs(10), None).await;
        let output = output.map_err(|error| error.to_string())?;
        if !output.success() || output.stdout_text().trim() == old_boot_id {
            return Err("the node has not shut down yet".to_owned());
        }
        self.outage.hosts.relock(name, connection).await.map_err(|error| error.to_string())
    }

    async fn record_progress(&self, host: &Host, command: &str) -> Result<(), Failure> {
        self.outage.run_command(&host.name, "record the progress", &node_script(command)).await
    }
}
