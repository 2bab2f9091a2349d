//! The commands that send a request to Patroni: `switchover`, `restart`, `reinit` and
//! `maintenance`.

pub(crate) mod args;
pub(crate) mod maintenance_timer;
mod new_primary;

use std::time::{Duration, Instant};

use super::consent;
use super::node::candidates;
use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::cmd::leader::args::{MaintenanceCommand, ReinitArgs, SwitchoverArgs};
use crate::cmd::runtime::block_on;
use crate::component::patroni::group::{ineligibility_reason, switchover_between};
use crate::component::patroni::mount_guard;
use crate::component::patroni::synchronous::AWAIT_COPIES;
use crate::component::postgres::operations::unlogged_tables;
use crate::connection::checkout::{self, UnlistedPolicy};
use crate::connection::connect;
use crate::exec::LockedHosts;
use crate::health;
use crate::outage::handover;
use crate::plan::ObservedState;
use crate::playbook::group::{GroupId, Handover};
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::history_entry::HistoryEntry;
use crate::workspace::{Workspace, tolerant_load};

/// The timeout of a Patroni request. It is long because `reinit` copies all the data.
const REQUEST_TIMEOUT: Duration = Duration::from_hours(48);

/// An operation that the user requests from Patroni.
#[derive(Debug, Clone, Copy)]
pub(super) enum LeaderAction<'a> {
    /// A switchover to the named node, or to the best candidate.
    Switchover(Option<&'a str>),
    Restart(&'a str),
    Reinit(&'a str),
    Maintenance(MaintenanceCommand),
}

pub(super) fn switchover_command(ui: &Ui, globals: &Globals, args: &SwitchoverArgs) -> Result<Exit, Failure> {
    execute(ui, globals, LeaderAction::Switchover(args.to.as_deref()), args.auto_approve)
}

pub(super) fn reinit_command(ui: &Ui, globals: &Globals, args: &ReinitArgs) -> Result<Exit, Failure> {
    execute(ui, globals, LeaderAction::Reinit(&args.name), args.auto_approve)
}

pub(super) fn run(ui: &Ui, globals: &Globals, action: LeaderAction<'_>) -> Result<Exit, Failure> {
    execute(ui, globals, action, false)
}

fn execute(ui: &Ui, globals: &Globals, action: LeaderAction<'_>, is_approved: bool) -> Result<Exit, Failure> {
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::IfReadable)?;
    block_on(send_request(ui, &workspace, action, is_approved))??;
    Ok(Exit::Clean)
}

async fn prepare_member(
    ui: &Ui,
    hosts: &LockedHosts,
    action: LeaderAction<'_>,
    members: &[&str],
) -> Result<(), Failure> {
    match action {
        LeaderAction::Reinit(member) => prepare_reinit(ui, hosts, member).await,
        LeaderAction::Restart(member) if members.contains(&member) => await_copies(hosts, member).await,
        _ => Ok(()),
    }
}

async fn send_request(
    ui: &Ui,
    workspace: &Workspace,
    action: LeaderAction<'_>,
    is_approved: bool,
) -> Result<(), Failure> {
    let needs = health::group_needs(workspace);
    let (reached, mut observed) = connect::connect_and_observe_all(ui, workspace, &needs).await?;
    let probers = connect::probers_for(&reached);
    if let LeaderAction::Switchover(to) = action {
        candidates::wait_for_candidate(ui, to, &probers, &needs, &mut observed).await;
    }
    let mut members = workspace.names_with_role("patroni");
    members.retain(|name| reached.ok.contains_key(*name));
    let leader = recipient(action, &observed, &members)?;
    let request = action.to_request(workspace, &observed, &leader)?;
    if let LeaderAction::Switchover(_) = action {
        let checked = unlogged_tables::check_move(workspace, &observed.view, &probers.ok).await;
        checked.map_err(|why| unsafe_state_error(&why))?;
    }
    // Prompting before the hosts are locked is safe: Patroni rejects the request if the roles change in the
    // meantime.
    if let Some(question) = request.question.as_deref().filter(|_| !is_approved) {
        checkout::check(ui, workspace, &reached.ok, UnlistedPolicy::Warn).await?;
        consent::confirm_if_interactive(ui, question)?;
    }
    let (hosts, _) =
        checkout::lock_cluster_with(ui, workspace, &reached.ok, &request.command, UnlistedPolicy::Warn)
            .await?;
    prepare_member(ui, &hosts, action, &members).await?;
    let (entry, started) = (HistoryEntry::start(ui, workspace, &request.command), Instant::now());
    let sent = async {
        if let LeaderAction::Switchover(_) = action {
            announce_switchover(ui, &hosts, &leader).await?;
        }
        request.send(&hosts, &leader).await.map_err(|why| Failure::on_host(&leader, why.trim()))?;
        let Some(name) = &request.candidate else { return Ok(()) };
        new_primary::require(name, &probers, &needs, &mut observed).await
    };
    entry.finish(sent.await)?;
    if let LeaderAction::Maintenance(command) = action {
        maintenance_timer::reset_resume_timers(&hosts, members.into_iter(), command).await?;
    }
    let seconds = started.elapsed().as_secs_f64();
    Ok(ui.print_success(&format!("{} ({seconds:.0} s)\n", request.success_message))?)
}

/// Returns the primary. Maintenance mode must work without one, because the user may have stopped it manually.
fn recipient(
    action: LeaderAction<'_>,
    observed: &ObservedState,
    reached: &[&str],
) -> Result<String, Failure> {
    let fallback = reached.first().filter(|_| matches!(action, LeaderAction::Maintenance(..)));
    let leader = GroupId::PATRONI.leader_host(&observed.view).or(fallback.map(ToString::to_string));
    leader.ok_or_else(|| unsafe_state_error("PostgreSQL has no primary"))
}

async fn announce_switchover(ui: &Ui, hosts: &LockedHosts, leader: &str) -> Result<(), Failure> {
    let remarks = hosts.announce_handover(GroupId::PATRONI, leader).await;
    for remark in remarks.map_err(|why| Failure::new(Reason::Unsafe, why))? {
        ui.print(&format!("{remark}\n"))?;
    }
    Ok(())
}

async fn await_copies(hosts: &LockedHosts, member: &str) -> Result<(), Failure> {
    let result = hosts.run_checked(member, AWAIT_COPIES, Duration::from_mins(1)).await;
    result.map(drop).map_err(|error| unsafe_state_error(&format!("cannot restart {member}: {}", error.cause)))
}

/// Fails if Patroni would delete unrelated files along with the member's data directory.
async fn check_data_directory(hosts: &LockedHosts, member: &str) -> Result<(), Failure> {
    let failure =
        |reason, why: &str| Failure::new(reason, format!("cannot reinitialize {member}: {}", why.trim()));
    let output = hosts.run(member, &mount_guard::command(), Duration::from_mins(1)).await;
    let output = output.map_err(|why| failure(Reason::Host, &why))?;
    output.into_result().map(drop).map_err(|why| failure(Reason::Unsafe, &why))
}

/// Checks the data directory, and lets the recorder keep the WAL that only `member` has.
async fn prepare_reinit(ui: &Ui, hosts: &LockedHosts, member: &str) -> Result<(), Failure> {
    check_data_directory(hosts, member).await?;
    let keep_wal = node_package::command("recorder.wal", []);
    let script = format!(
        "cd / && test ! -e /usr/local/lib/hacluster-recorder/settings.json || runuser -u postgres -- {keep_wal}"
    );
    match hosts.run(member, &script, Duration::from_mins(2)).await {
        Ok(output) if output.success() => {}
        // A corrupt data directory must not prevent a new clone.
        _ => ui.print_error(&format!(
            "warning: cannot check whether {member} has commits that the primary lacks"
        )),
    }
    Ok(())
}

fn unsafe_state_error(why: &str) -> Failure {
    Failure::new(Reason::Unsafe, why.to_owned()).hint(format!("check the members with `{HACLUSTER} status`"))
}

fn patronictl(call: &str) -> String {
    format!("patronictl -c /etc/patroni/config.yml {call} 2>&1")
}

/// Returns a script that runs the `patronictl reinit` in `call`, and fails unless the replica then runs.
fn reinit_script(cluster: &Cluster, member: &str, call: &str) -> String {
    let host = cluster.hosts.iter().find(|host| host.name == member);
    let address = host.map_or_default(|host| host.address.to_string());
    format!(
        "output=$({})\nprintf '%s\\n' \"$output\"\ncase $output in *Success*) ;; *) exit 1 ;; esac\n\
         member={} url=https://{address}:{}/patroni\n{}{}",
        patronictl(call),
        quote(member),
        cluster.inventory.postgres.rest_port,
        crate::component::patroni::local_function(),
        include_str!("wait_for_replica.sh")
    )
}

/// A request to Patroni, with its confirmation prompt and success message.
struct PatroniRequest {
    /// The command with its resolved arguments, as shown by the lock and the history.
    command: String,
    script: String,
    /// The text that the output contains if the request succeeded.
    success_marker: &'static str,
    success_message: String,
    /// The confirmation question that is shown if the command runs on a terminal.
    question: Option<String>,
    /// The member that a switchover must promote.
    candidate: Option<String>,
}

impl PatroniRequest {
    async fn send(&self, hosts: &LockedHosts, host: &str) -> Result<(), String> {
        let output = hosts.run(host, &self.script, REQUEST_TIMEOUT).await?;
        // patronictl can exit with status 0 although the operation failed.
        let stdout = output.stdout_text();
        if output.success() && stdout.contains(self.success_marker) {
            return Ok(());
        }
        let last = stdout.lines().rfind(|line| !line.trim().is_empty());
        Err(last.map_or_else(|| output.redacted_error_text(), str::to_owned))
    }

    /// Returns a `patronictl` request that needs no confirmation.
    fn patronictl(command: String, call: &str, success_message: String) -> Self {
        let script = patronictl(call);
        Self { command, script, success_marker: "Success", success_message, question: None, candidate: None }
    }
}

impl LeaderAction<'_> {
    fn to_request(
        self,
        workspace: &Workspace,
        observed: &ObservedState,
        leader: &str,
    ) -> Result<PatroniRequest, Failure> {
        let require_replica = |name: &str| {
            workspace.check_hosts([&name.to_owned()])?;
            if name == leader { Err(unsafe_state_error(&format!("{name} is the primary"))) } else { Ok(()) }
        };
        Ok(match self {
            Self::Switchover(to) => {
                to.map_or(Ok(()), require_replica)?;
                switchover_request(workspace, observed, leader, to)?
            }
            Self::Restart(name) => {
                workspace.check_hosts([&name.to_owned()])?;
                let call = format!("restart {} {} --force", quote(workspace.name()), quote(name));
                let done = format!("Restarted PostgreSQL on {name}");
                PatroniRequest::patronictl(format!("restart {name}"), &call, done)
            }
            Self::Reinit(name) => {
                require_replica(name)?;
                let call = format!("reinit {} {} --force --wait", quote(workspace.name()), quote(name));
                let question = Some(format!(
                    "This deletes the PostgreSQL data on {name} and copies it again from {leader} or a replica.\n\
                     Reinitialize {name} in cluster {}?",
                    workspace.name()
                ));
                let (label, done) = (format!("reinit {name}"), format!("Reinitialized {name}"));
                let script = reinit_script(workspace, name, &call);
                PatroniRequest { script, question, ..PatroniRequest::patronictl(label, &call, done) }
            }
            Self::Maintenance(MaintenanceCommand::On { minutes }) => {
                let first = minutes.map_or_else(String::new, |minutes| format!("for {minutes} minutes, or "));
                let done = format!("Failover is disabled {first}until `{HACLUSTER} maintenance off`");
                PatroniRequest::patronictl("maintenance on".to_owned(), "pause --wait", done)
            }
            Self::Maintenance(MaintenanceCommand::Off) => {
                let done = "Failover is enabled again".to_owned();
                PatroniRequest::patronictl("maintenance off".to_owned(), "resume --wait", done)
            }
        })
    }
}

/// Builds the request for a switchover to `to`, or to the best candidate.
fn switchover_request(
    workspace: &Workspace,
    observed: &ObservedState,
    leader: &str,
    to: Option<&str>,
) -> Result<PatroniRequest, Failure> {
    let view = health::takeover::view_with_obstacles(workspace, observed);
    if let Some((to, why)) = to.and_then(|to| view.services.patroni.obstacles.get_key_value(to)) {
        return Err(unsafe_state_error(&format!("cannot switch over to {to}: {why}")));
    }
    let best = GroupId::PATRONI.plan_handover(leader, None, &view);
    let best = best.map_err(|refusal| unsafe_state_error(&refusal.message))?.map(|handover| handover.to);
    if let Some((to, why)) = to.and_then(|to| Some((to, ineligibility_reason(to, &observed.view)?))) {
        return Err(unsafe_state_error(&format!("cannot switch over to {to}: it {why}")));
    }
    let member = |host| observed.view.services.patroni.member_name(host).to_owned();
    let Some(to) = to.map(member).or(best) else {
        return Err(unsafe_state_error(&format!("cannot switch over: {leader} is the only member")));
    };
    let command = format!("switchover {to} (from {leader})");
    let role = if GroupId::PATRONI.is_read_only(&observed.view) { "standby leader" } else { "primary" };
    let done = format!("{to} is now the {role}");
    let question = Some(format!(
        "Writes stop for about 1 s, and connections to {leader} are closed.\n\
         Switch the {role} of cluster {} from {leader} to {to}?",
        workspace.name()
    ));
    let script =
        switchover_script(workspace, observed, leader, &switchover_between(member(leader), to.clone()));
    Ok(PatroniRequest {
        command,
        script,
        // Patroni reports "Switched over to A instead of B" if another member has taken the lock.
        success_marker: "witched over to",
        success_message: done,
        question,
        candidate: Some(to),
    })
}

/// Returns the script that performs the switchover.
///
/// The REST API is preferred, because patronictl takes a second to start while pooled clients are
/// already paused. patronictl is the fallback, because it does not need the cluster's secrets.
fn switchover_script(
    workspace: &Workspace,
    observed: &ObservedState,
    leader: &str,
    wanted: &Handover,
) -> String {
    let (from, to) = (quote(&wanted.from), quote(&wanted.to));
    handover::handover_script(workspace, leader, observed, GroupId::PATRONI, wanted).map_or_else(
        |_| patronictl(&format!("switchover --leader {from} --candidate {to} --force")),
        |script| script.expose().to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::secrets::Secrets;

    #[test]
    fn switchover_uses_patronictl_only_without_secrets() {
        let mut workspace =
            load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into());
        let wanted = switchover_between("node1".to_owned(), "node2".to_owned());
        let mut script_with = |secrets: Option<Secrets>| {
            workspace.secrets = secrets.map(Arc::new);
            switchover_script(&workspace, &ObservedState::default(), "node1", &wanted)
        };
        assert_eq!(script_with(None), patronictl("switchover --leader node1 --candidate node2 --force"));
        let direct = script_with(Some(Secrets::generate("cold", 1_790_000_000).unwrap()));
        assert!(direct.contains("8008/switchover") && direct.contains(r#""candidate":"node2""#), "{direct}");
    }
}
