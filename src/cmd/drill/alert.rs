//! Checks that the monitoring reports the fault of a drill.

use std::time::Duration;

use serde::Deserialize;

use super::scenario::DrillScenario;
use crate::cmd::drill::args::Fault;
use crate::component::alertmanager::operations::MonitoringNodes;
use crate::connection::connect;
use crate::exec::Deadline;
use crate::exec::Listener;
use crate::facts::Needs;
use crate::report::drill::DrillAlert;
use crate::report::error::Failure;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The seconds after the fault within which a notification must be sent. A failover that no other alert
/// explains is reported about two minutes after the fault.
const DEADLINE_SECONDS: f64 = 240.0;

/// The first notification after the fault that one monitoring node knows of.
#[derive(Deserialize)]
struct Notification {
    alert: String,
    seconds: f64,
}

/// Waits for the notification of a fault that causes a failover. Returns `None` for other faults, which end
/// before any alert is due, and for a cluster without monitoring.
pub(super) async fn wait_for_alert(
    ui: &Ui,
    workspace: &Workspace,
    scenario: &DrillScenario<'_>,
    listener: &Listener,
    injected_at: f64,
) -> Result<Option<DrillAlert>, Failure> {
    let faults = [Fault::KillLeader, Fault::KillTwo, Fault::IsolateLeader, Fault::PauseLeader];
    if !(workspace.inventory.is_monitored()
        && faults.contains(&scenario.fault)
        && scenario.max_downtime.is_some())
    {
        return Ok(None);
    }
    ui.note("Waiting for the alert.");
    let needs = workspace.hosts.iter().map(|host| (host.name.clone(), Needs::default())).collect();
    let (reached, _) = connect::connect_and_observe_all(ui, workspace, &needs).await?;
    let nodes = MonitoringNodes::new(&workspace.hosts, &reached.ok);
    let remaining = (injected_at + DEADLINE_SECONDS - listener.elapsed_seconds()).max(0.0);
    let deadline = Deadline::after(Duration::from_secs_f64(remaining)).with_interval(Duration::from_secs(5));
    loop {
        let elapsed = listener.elapsed_seconds() - injected_at;
        let responses = nodes.request_all::<Option<Notification>>(&["sent", &format!("{elapsed:.0}")]).await;
        let sent = responses.into_iter().filter_map(|(_, response)| response.ok().flatten());
        match sent.min_by(|a, b| a.seconds.total_cmp(&b.seconds)) {
            Some(Notification { alert, seconds }) => {
                return Ok(Some(DrillAlert::Sent { name: alert, seconds }));
            }
            None if deadline.pause().await => {}
            None => return Ok(Some(DrillAlert::Missing { seconds: elapsed })),
        }
    }
}
