//! Replaces the live data with a recovered copy, then rejoins the replicas and takes a new backup.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::{join, join_all};
use serde::Deserialize;
use serde_json::{Value, json};

use super::session::Session;
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::component::pgbackrest::operations::repository::{repository_host, upgrade_stanza};
use crate::connection::host_agent::HostAgent;
use crate::exec::{StopSignals, wait_for_signals};
use crate::report::error::{Exit, Failure};

/// The timeout of the backup that follows a restore, which allows for terabytes over a slow link.
const BACKUP_TIMEOUT: Duration = Duration::from_hours(48);

/// A recovered copy of the data whose recovery is paused, and which is ready to replace the live
/// data.
pub(crate) struct Switch {
    pub member: usize,
    /// The archive's history files. The new timeline gets a number above every timeline in these
    /// files.
    pub history_files: BTreeMap<u32, String>,
    pub highest_timeline: u32,
    /// Whether the data is older than the stanza's last upgrade, so that the stanza must be upgraded again.
    pub is_before_upgrade: bool,
}

#[derive(Deserialize)]
struct Replaced {
    system_id: String,
    kept: Option<String>,
    /// Whether the service is started after the switch. This is false on a rebuilt host, where
    /// `apply` has yet to install the service.
    is_started: bool,
    /// Whether Patroni ran another major version until now.
    is_other_version: bool,
}

impl Switch {
    pub(crate) async fn run(
        &self,
        session: &mut Session<'_>,
        stops: &mut StopSignals,
    ) -> Result<Exit, Failure> {
        let ttl = session.setting("ttl");
        let leader = tokio::select! {
            leader = session.members.check_switchable(self.member, ttl) => leader?,
            () = wait_for_signals(stops, 1) => return Ok(Exit::Interrupted),
        };
        let ui = session.ui;
        let second_press = async {
            wait_for_signals(stops, 1).await;
            ui.print_error(
                "finishing the switch to the restored data; press Ctrl-C again to exit and let the nodes finish or revert it",
            );
            wait_for_signals(stops, 1).await;
        };
        let (replaced, timeline) = tokio::select! {
            result = self.replace_data(session, leader.as_deref()) => result?,
            () = second_press => return Ok(Exit::Aborted),
        };
        if self.is_before_upgrade
            && session.instance.component().is_none()
            && let Some(hosts) = &session.locked
        {
            upgrade_stanza(ui, session.workspace, hosts, &session.members.states[self.member].host).await;
        }
        let takes_backup = !needs_apply_before_backup(session, &replaced);
        let exit = match timeline {
            Some(timeline) => tokio::select! {
                () = self.rejoin_and_back_up(session, timeline, takes_backup) => Exit::Clean,
                () = wait_for_signals(stops, 1) => {
                    ui.print_error(&format!("the data is restored; check `{HACLUSTER} status`, and run `{HACLUSTER} reinit NODE` for any replica that does not stream"));
                    Exit::Interrupted
                }
            },
            None => Exit::Clean,
        };
        self.summarize(session, &replaced, timeline)?;
        Ok(exit)
    }

    /// Stops the members and swaps in the recovered data. Writes are unavailable during this call.
    /// Also returns the new timeline, if the service was started.
    async fn replace_data(
        &self,
        session: &mut Session<'_>,
        leader: Option<&str>,
    ) -> Result<(Replaced, Option<u32>), Failure> {
        let (began, title, run_id) = (Instant::now(), session.instance.title(), session.run_id());
        let unchanged =
            |failure: Failure| failure.hint(format!("{title} is being restarted with its previous data"));
        let seen = session.members.stop(leader, self.member).await.map_err(unchanged)?;
        session.report(&format!("stopped {title}"));
        let highest = seen.max(self.highest_timeline);
        let fields =
            json!({ "run_id": run_id, "histories": self.history_files, "highest_timeline": highest });
        let agent = &mut session.members.agents[self.member];
        let replaced: Replaced = match agent.call("replace_data", fields).await {
            Ok(replaced) => replaced,
            Err(failure) if agent.is_lost() => return Err(leave_to_the_nodes(session, failure)),
            Err(failure) => return Err(unchanged(failure)),
        };
        if !replaced.is_started {
            return Ok((replaced, None));
        }
        let timeline = match agent.call("wait_until_primary", json!({})).await {
            Ok(timeline) => timeline,
            Err(failure) => return Err(self.keep_replicas_stopped(session, failure).await),
        };
        let (host, seconds) = (&session.members.states[self.member].host, began.elapsed().as_secs_f64());
        session
            .report(&format!("{host} is the primary on timeline {timeline}; the switch took {seconds:.1} s"));
        let fields = json!({ "system_id": replaced.system_id });
        let starts = session
            .members
            .others(self.member)
            .map(|agent| agent.call::<()>("start_replica", fields.clone()));
        for failure in join_all(starts).await.into_iter().filter_map(Result::err) {
            session.ui.print_error(&format!("warning: {}", failure.message));
        }
        Ok((replaced, Some(timeline)))
    }

    /// Keeps the replicas stopped after a failed start, because a replica with the old data must
    /// not become a second primary.
    async fn keep_replicas_stopped(&self, session: &mut Session<'_>, failure: Failure) -> Failure {
        join_all(
            session.members.others(self.member).map(|agent| agent.call::<()>("stay_stopped", json!({}))),
        )
        .await;
        let undo = format!("{HACLUSTER} restore --undo{}", session.instance.flag());
        failure.hint(format!("repair the cause and run `{HACLUSTER} apply`, or switch back with `{undo}`"))
    }

    /// Rejoins the replicas and takes a new backup. The data is already restored, so failures are
    /// only warnings.
    async fn rejoin_and_back_up(&self, session: &mut Session<'_>, timeline: u32, takes_backup: bool) {
        let stall = (3 * session.setting("loop_wait").as_secs() + 5).max(15);
        let fields = json!({ "timeline": timeline, "stall": stall });
        let primary = &session.members.states[self.member].host;
        let backup_host = repository_host(&session.workspace.inventory).unwrap_or_else(|| primary.clone());
        let script = format!(
            "systemd-run --quiet --wait --pipe --collect --uid=postgres -p Nice=10 /etc/pgbackrest/backup diff {}",
            quote(&session.instance.stanza)
        );
        let replicas = rejoin(session.members.others(self.member).collect(), fields);
        let backup = async {
            let hosts = session.locked.as_ref().filter(|_| takes_backup)?;
            Some(hosts.run_checked(&backup_host, &script, BACKUP_TIMEOUT).await.err()?.cause)
        };
        let (replicas, backup_error) = join(replicas, backup).await;
        let rejoined = replicas.iter().filter(|result| result.is_ok()).count();
        let all = replicas.len() + session.members.absent.len();
        if all > 0 {
            session.report(&format!("{rejoined} of {all} replicas are streaming"));
        }
        for failure in replicas.into_iter().filter_map(Result::err) {
            session.ui.print_error(&format!("warning: {}", failure.message));
        }
        match backup_error {
            None if takes_backup => session.report("took a new backup"),
            None => {}
            Some(cause) => {
                session.ui.print_error(&format!(
                    "warning: the new backup failed; run `{HACLUSTER} backup now`: {cause}"
                ));
            }
        }
    }

    fn summarize(
        &self,
        session: &Session<'_>,
        replaced: &Replaced,
        timeline: Option<u32>,
    ) -> Result<(), Failure> {
        let (host, of) = (&session.members.states[self.member].host, session.instance.flag());
        session.ui.json(
            &json!({ "type": "restored", "host": host, "timeline": timeline, "kept": replaced.kept }),
        )?;
        let mut text = if replaced.is_started {
            format!(
                "\nRun `{HACLUSTER} apply` to bring the declared users, passwords and databases up to date.\n"
            )
        } else {
            format!("\nRun `{HACLUSTER} apply` to start {}.\n", session.instance.title())
        };
        if needs_apply_before_backup(session, replaced) {
            text += &format!("Then take a backup with `{HACLUSTER} backup now --full`.\n");
        }
        for (absent, _) in &session.members.absent {
            text +=
                &format!("If {absent} does not stream when it returns, run `{HACLUSTER} reinit {absent}`.\n");
        }
        if let Some(kept) = &replaced.kept {
            let [undo, discard] = ["undo", "discard"].map(|flag| format!("{HACLUSTER} restore --{flag}{of}"));
            text += &format!(
                "The replaced data is kept in {host}:{kept}.\n  \
                 `{undo}` switches back to it.\n  \
                 `{discard}` deletes it.\n"
            );
        }
        Ok(session.ui.print_success(&text)?)
    }
}

/// Returns whether pgBackRest's configuration names another data directory, or the repository may be empty by now.
fn needs_apply_before_backup(session: &Session<'_>, replaced: &Replaced) -> bool {
    replaced.is_other_version || session.instance.repository_time.is_some()
}

/// Drops all agent sessions after the connection to the restoring node is lost.
///
/// That node may still finish the switch, so the other nodes must not start at once. An agent whose
/// session is dropped waits for a leader first.
fn leave_to_the_nodes(session: &mut Session<'_>, failure: Failure) -> Failure {
    session.members.agents.clear();
    failure.hint(
        format!("the nodes either finish the switch to the restored data or start with their previous data; check `{HACLUSTER} status`"),
    )
}

/// Waits until each replica streams, and clones those that `pg_rewind` cannot repair.
///
/// Patroni prefers a running replica as the source of a clone. Cloning therefore starts only after
/// every replica that still has the replaced data has stopped.
async fn rejoin(mut replicas: Vec<&mut HostAgent>, fields: Value) -> Vec<Result<(), Failure>> {
    let rewinds = replicas.iter_mut().map(|agent| agent.call::<bool>("follow", fields.clone()));
    let (rewinds, fields) = (join_all(rewinds).await, &fields);
    let clones = replicas.into_iter().zip(rewinds).map(|(agent, is_streaming)| async move {
        if is_streaming? { Ok(()) } else { agent.call("clone", fields.clone()).await }
    });
    join_all(clones).await
}
