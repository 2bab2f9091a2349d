//! Measures the downtime and the data loss of a change, with the test clients of `drill`.

use std::time::Duration;

use serde_json::json;

use crate::cmd::drill::{not_writable_error, surviving_rows, wait_until_stable};
use crate::component::patroni::operations::drill;
use crate::component::postgres::operations::dsn;
use crate::connection::checkout::UnlistedPolicy;
use crate::connection::connect;
use crate::connection::unlocked_hosts::UnlockedHosts;
use crate::exec::Listener;
use crate::health;
use crate::playbook::group::GroupId;
use crate::report::drill::DrillTimeline;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The time that the members have to become healthy, before and after the change.
const SETTLE_SECONDS: f64 = 120.0;

/// Runs `change` and prints its effect. Returns whether it succeeded, lost no row, and left the members healthy.
pub(super) async fn measure(
    ui: &Ui,
    workspace: &Workspace,
    change: impl Future<Output = Result<bool, Failure>>,
) -> Result<bool, Failure> {
    let (members, listener) = (prepare_members(ui, workspace).await?, Listener::default());
    let observe = async {
        if !wait_until_stable(&listener, SETTLE_SECONDS).await {
            return Err(not_writable_error(&listener));
        }
        Ok((listener.elapsed_seconds(), change.await?, wait_until_stable(&listener, SETTLE_SECONDS).await))
    };
    let client = drill::witness_script(&dsn::superuser_url(workspace));
    let (started, has_succeeded, has_recovered) = tokio::select! {
        () = listener.listen(&members.links, &client) => return Err(not_writable_error(&listener)),
        outcome = observe => outcome?,
    };
    let timeline = DrillTimeline::from_lines(&listener.lines(), listener.elapsed_seconds());
    let acknowledged = timeline.acknowledged_count();
    let gap = timeline.longest_write_gap(started, &[]).filter(|_| has_recovered);
    let downtime = gap.map(|(from, to)| ((to - from) * 10.0).round() / 10.0);
    let lost =
        if has_recovered { Some(timeline.lost_count(&surviving_rows(ui, workspace).await?)) } else { None };
    ui.json(&json!({ "type": "rehearsal_impact", "downtime_seconds": downtime, "acknowledged": acknowledged, "lost": lost }))?;
    ui.print(&match downtime.zip(lost) {
        Some((seconds, lost)) => format!("\nWrite downtime: {seconds:.1} s.\n{lost} of {acknowledged} acknowledged rows lost.\n"),
        None => format!("\n{SETTLE_SECONDS} s after the change, a member is unhealthy or clients with the previous address cannot write.\n"),
    })?;
    Ok(has_succeeded && lost == Some(0))
}

/// Connects to the PostgreSQL members, and creates the table for the test clients.
async fn prepare_members(ui: &Ui, workspace: &Workspace) -> Result<UnlockedHosts, Failure> {
    let (mut reached, observed) =
        connect::connect_and_observe_all(ui, workspace, &health::group_needs(workspace)).await?;
    reached.ok.retain(|name, _| workspace.hosts.iter().any(|host| &host.name == name && host.has("patroni")));
    let primary = GroupId::PATRONI.leader_host(&observed.view);
    let primary = primary.ok_or_else(|| Failure::new(Reason::Host, "the temporary copy has no primary"))?;
    let members = UnlockedHosts::new(ui, workspace, reached.ok, "rehearse", UnlistedPolicy::Refuse).await?;
    let create_table = drill::sql_command(drill::CREATE_TABLE_SQL, workspace.inventory.postgres.port);
    members.run_checked(&primary, &create_table, Duration::from_mins(1)).await?;
    Ok(members)
}
