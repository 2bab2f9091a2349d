//! The `drill` command, which injects a fault and measures its effect on database writes.

mod alert;
pub(crate) mod backups;
pub(crate) mod faults;
pub(crate) mod scenario;
pub(crate) mod args;

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::{consent, html_file};
use crate::cmd::drill::args::{DrillArgs, Fault, FaultSelection};
use crate::cmd::runtime::block_on;
use crate::component::dr::operations::guards;
use crate::component::patroni::operations::drill;
use crate::component::postgres::operations::dsn;
use crate::connection::checkout::UnlistedPolicy;
use crate::connection::connect;
use crate::connection::unlocked_hosts::UnlockedHosts;
use crate::exec::Deadline;
use crate::exec::Listener;
use crate::health;
use crate::inventory::Host;
use crate::plan::ObservedState;
use crate::playbook::group::GroupId;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::drill::{self as report, DrillCheck, DrillReport, DrillTimeline};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;
use scenario::DrillScenario;

/// The timeout for one command on a host.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);
/// The number of seconds for which the cluster must stay healthy, before and after the fault.
const STABLE_SECONDS: f64 = 5.0;
/// The number of seconds to wait for the members' first successful writes.
const FIRST: f64 = 60.0;
/// The number of seconds to wait for recovery. A machine can take minutes to boot.
const RECOVERY_TIMEOUT_SECONDS: f64 = 1200.0;
/// The time that the etcd members have to recover after PostgreSQL.
const ETCD_TIMEOUT: Duration = Duration::from_mins(2);

pub(super) fn run(ui: &Ui, globals: &Globals, args: &DrillArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::IfReadable)?;
    block_on(guards::require_primary_region(&workspace, "drill"))??;
    let faults = match args.fault {
        FaultSelection::One(fault) => vec![fault],
        FaultSelection::All => faults::applicable_faults(&workspace),
    };
    let mut drills = Vec::new();
    for fault in faults {
        let drill = block_on(run_drill(ui, &workspace, fault, args.confirm.as_deref()))??;
        for line in drill.json() {
            ui.json(&line)?;
        }
        ui.print(&drill.text(ui.paint()))?;
        drills.push(drill);
        if let Some(path) = &args.html {
            html_file::write_html(
                &report::render_drill_page(&drills, &html_file::current_time_text())?,
                path,
            )?;
        }
    }
    Ok(if drills.iter().all(DrillReport::has_passed) { Exit::Clean } else { Exit::Differs })
}

async fn run_drill(
    ui: &Ui,
    workspace: &Workspace,
    fault: Fault,
    confirm: Option<&str>,
) -> Result<DrillReport, Failure> {
    let (reached, observed) =
        connect::connect_and_observe_all(ui, workspace, &health::group_needs(workspace)).await?;
    let hosts = UnlockedHosts::new(ui, workspace, reached.ok, "drill", UnlistedPolicy::Refuse).await?;
    let scenario = DrillScenario::new(workspace, &observed, fault)?;
    ui.print(&scenario.describe())?;
    consent::confirm_cluster_name(ui, workspace.name(), confirm)?;
    // Do not hold the lock during the drill, because the service that repairs the etcd quorum waits while a
    // host is locked.
    hosts.check_unlocked().await?;
    let create_table = drill::sql_command(drill::CREATE_TABLE_SQL, scenario.port());
    hosts.run_checked(&scenario.leader.name, &create_table, COMMAND_TIMEOUT).await?;
    let mut members = hosts.links.clone();
    members.retain(|name, _| workspace.hosts.iter().any(|host| &host.name == name && host.has("patroni")));
    let (listener, witness) = (Listener::default(), drill::witness_script(&dsn::superuser_url(workspace)));
    let entry = HistoryEntry::start(ui, workspace, format!("drill {}", fault.name()));
    let outcome = tokio::select! {
        () = listener.listen(&members, &witness) => Err(Failure::new(Reason::Internal, "no PostgreSQL member is reachable to run test writes")),
        result = inject_fault(ui, &hosts, &listener, &scenario) => result,
    };
    let outcome = entry.finish(outcome)?;
    let timeline = DrillTimeline::from_lines(&listener.lines(), listener.elapsed_seconds());
    let postgres = &workspace.inventory.postgres;
    Ok(DrillReport {
        cluster: workspace.name().to_owned(),
        fault: fault.name(),
        affected_hosts: scenario.target_names(),
        fault_time: outcome.injected_at,
        has_recovered: outcome.has_recovered && wait_for_etcd(ui, workspace, &observed).await?,
        check: outcome.proof,
        timeline,
        rows: surviving_rows(ui, workspace).await?,
        expected_downtime: scenario.max_downtime,
        is_synchronous: postgres.synchronous,
        max_fenced_seconds: postgres.ttl.filter(|_| postgres.fast_failover).map(|ttl| ttl.0),
        alert: alert::wait_for_alert(ui, workspace, &scenario, &listener, outcome.injected_at).await?,
    })
}

/// The result of injecting a fault and waiting for recovery.
struct FaultOutcome {
    /// The time of the fault, in seconds since the drill started to monitor the hosts.
    injected_at: f64,
    /// Whether all members became healthy again.
    has_recovered: bool,
    proof: Option<DrillCheck>,
}

/// Injects the fault and waits for the cluster to recover.
async fn inject_fault(
    ui: &Ui,
    hosts: &UnlockedHosts,
    listener: &Listener,
    scenario: &DrillScenario<'_>,
) -> Result<FaultOutcome, Failure> {
    if !wait_until_stable(listener, FIRST).await {
        return Err(not_writable_error(listener));
    }
    let injected_at = listener.elapsed_seconds();
    let inject_on_host = async |(index, host): (usize, &&Host)| {
        sleep(Duration::from_secs(u64::from(scenario.stagger) * index as u64)).await;
        match scenario.fault_script(index) {
            Some(script) => hosts.run_checked(&host.name, &script, COMMAND_TIMEOUT).await.map(drop),
            None => Ok(()),
        }
    };
    try_join_all(scenario.targets.iter().enumerate().map(inject_on_host)).await?;
    let proof = backups::run_backup_test(hosts, listener, scenario).await?;
    if proof.is_none() {
        ui.note("Fault injected. Waiting for all members to become healthy again.");
    }
    sleep(Duration::from_secs_f64(scenario.min_observation_seconds())).await;
    Ok(FaultOutcome {
        injected_at,
        has_recovered: wait_until_stable(listener, RECOVERY_TIMEOUT_SECONDS).await,
        proof,
    })
}

/// Returns the error for a cluster that is not writable before the fault, with the last write error
/// as a hint.
pub(super) fn not_writable_error(listener: &Listener) -> Failure {
    let lines = listener.lines();
    let mut errors = lines.iter().rev();
    let why = errors.find_map(|entry| Some(format!("{}: {}", entry.host, entry.line.strip_prefix("E ")?)));
    let message = "cannot start the drill: the members cannot write through the database address";
    why.into_iter().fold(Failure::new(Reason::Host, message), Failure::hint)
}

/// Waits up to `within` seconds for the cluster to be stably healthy, and returns whether it is.
pub(super) async fn wait_until_stable(listener: &Listener, within: f64) -> bool {
    let deadline = Deadline::after(Duration::from_secs_f64(within));
    while deadline.pause().await {
        let now = listener.elapsed_seconds();
        if DrillTimeline::from_lines(&listener.lines(), now).is_healthy(now, STABLE_SECONDS) {
            return true;
        }
    }
    false
}

/// Waits until every etcd member that was healthy `before` the fault is healthy again, and returns whether it is.
/// PostgreSQL can recover first, and the next fault would then find fewer votes than it expects.
async fn wait_for_etcd(ui: &Ui, workspace: &Workspace, before: &ObservedState) -> Result<bool, Failure> {
    let deadline = Deadline::after(ETCD_TIMEOUT);
    loop {
        let (_, now) =
            connect::connect_and_observe_all(ui, workspace, &health::group_needs(workspace)).await?;
        let is_healthy = |host: &Host, state: &ObservedState| {
            GroupId::ETCD.is_member_healthy(&host.name, None, &state.view)
        };
        if workspace.hosts.iter().all(|host| is_healthy(host, &now) || !is_healthy(host, before)) {
            return Ok(true);
        }
        if !deadline.pause().await {
            return Ok(false);
        }
    }
}

/// Returns the sequence numbers of the drill's test rows that exist on the current primary.
pub(super) async fn surviving_rows(ui: &Ui, workspace: &Workspace) -> Result<HashSet<u64>, Failure> {
    let (reached, observed) =
        connect::connect_and_observe_all(ui, workspace, &health::group_needs(workspace)).await?;
    let leader = GroupId::PATRONI.leader_host(&observed.view);
    let link = leader.as_ref().and_then(|leader| reached.ok.get(leader));
    let link = link.ok_or_else(|| Failure::new(Reason::Host, "PostgreSQL has no primary after the drill"))?;
    let output = link
        .run(
            &drill::sql_command(drill::READ_AND_DROP_TABLE_SQL, workspace.inventory.postgres.port),
            COMMAND_TIMEOUT,
            None,
        )
        .await;
    let output = output.map_err(|error| Failure::new(Reason::Host, error.to_string()))?;
    if !output.success() {
        return Err(Failure::new(Reason::Host, output.redacted_error_text()));
    }
    Ok(output.stdout_text().lines().filter_map(|line| line.parse().ok()).collect())
}
