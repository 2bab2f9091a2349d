//! One run of `restore`: its connections, agents, lock, history record and Ctrl-C handling.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::members::{MemberState, Members};
use super::recovery_agent;
use crate::base::printed_command::HACLUSTER;
use crate::component::pgbackrest::Instance;
use crate::connection::checkout::{self, UnlistedPolicy};
use crate::connection::host_agent::HostAgent;
use crate::connection::{connect, no_host_error};
use crate::exec::{
    Event, EventSink as _, LockedHosts, StopSignals, listen_for_stop_signals, wait_for_signals,
};
use crate::report::Reporter;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;
use crate::workspace::history_entry::HistoryEntry;

pub(crate) struct Session<'a> {
    pub ui: &'a Ui,
    pub workspace: &'a Workspace,
    pub instance: Instance,
    pub members: Members,
    reached: connect::HostConnections,
    /// The lock on the hosts, which `begin` acquires.
    pub locked: Option<LockedHosts>,
    history_entry: Option<HistoryEntry>,
    started: Instant,
}

impl<'a> Session<'a> {
    /// Starts an agent on each reachable host of the instance. Nothing is locked or changed yet.
    pub(crate) async fn open(
        ui: &'a Ui,
        workspace: &'a Workspace,
        instance: Instance,
    ) -> Result<Self, Failure> {
        Self::open_with(ui, workspace, instance, recovery_agent::PROGRAM).await
    }

    /// Like `open`, with a `program` that extends the recovery agent.
    pub(crate) async fn open_with(
        ui: &'a Ui,
        workspace: &'a Workspace,
        instance: Instance,
        program: &str,
    ) -> Result<Self, Failure> {
        let reached =
            connect::connect_with_progress(ui, workspace, &workspace.names_with_role("backup")).await?;
        if reached.ok.is_empty() {
            return Err(no_host_error::no_usable_host_error(workspace, &reached.failed));
        }
        let reached = reached.ok;
        checkout::check(ui, workspace, &reached, UnlistedPolicy::Warn).await?;
        let hosts: Vec<_> = workspace.hosts.iter().filter(|host| instance.runs_on(host)).collect();
        let inspections = hosts.iter().map(|host| async {
            let unreachable = || Failure::new(Reason::Unreachable, format!("{} is unreachable", host.name));
            let link = reached.get(&host.name).ok_or_else(unreachable)?;
            let mut agent = recovery_agent::start_program(&host.name, link, &instance, program).await?;
            let state: MemberState = agent.call("inspect", json!({})).await?;
            let can_lead = host.failover_priority > 0 || instance.component().is_some();
            Ok::<_, Failure>((agent, MemberState { host: host.name.clone(), can_lead, ..state }))
        });
        let mut members = Members::default();
        for (host, inspection) in hosts.iter().zip(join_all(inspections).await) {
            match inspection {
                Ok((agent, state)) => {
                    members.agents.push(agent);
                    members.states.push(state);
                }
                Err(failure) => members.absent.push((host.name.clone(), failure.message)),
            }
        }
        if members.agents.is_empty() {
            let failure = Failure::new(Reason::Unreachable, format!("no node can run {}", instance.title()));
            let failure = members.absent.into_iter().fold(failure, |failure, (_, cause)| failure.hint(cause));
            return Err(failure.hint(format!("set up a new node with `{HACLUSTER} apply` first")));
        }
        let started = Instant::now();
        Ok(Self { ui, workspace, instance, members, reached, locked: None, history_entry: None, started })
    }

    pub(crate) async fn lock(&self, command: &str) -> Result<LockedHosts, Failure> {
        checkout::lock_cluster(self.ui, self.workspace, &self.reached, command).await
    }

    /// Takes the lock and records the run. From here on, Ctrl-C is delivered through the returned
    /// signals.
    pub(crate) async fn begin(&mut self, arguments: &str) -> Result<StopSignals, Failure> {
        self.locked = Some(self.lock("restore").await?);
        for begun in
            join_all(self.members.agents.iter_mut().map(|agent| agent.call::<()>("begin", json!({})))).await
        {
            begun?;
        }
        let command = format!("restore {arguments}{}", self.instance.flag());
        self.history_entry = Some(HistoryEntry::start(self.ui, self.workspace, command));
        self.started = Instant::now();
        Ok(listen_for_stop_signals())
    }

    pub(crate) fn run_id(&self) -> String {
        let now = || jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
        self.history_entry.as_ref().and_then(HistoryEntry::run_id).map_or_else(now, str::to_owned)
    }

    /// Runs a long request on a member and shows its progress. Returns `None` after Ctrl-C.
    pub(crate) async fn run_interruptible<T: DeserializeOwned>(
        &mut self,
        stops: &mut StopSignals,
        member: usize,
        method: &str,
        fields: Value,
    ) -> Result<Option<T>, Failure> {
        let (agent, reporter) = (&mut self.members.agents[member], Reporter::for_read_only(self.ui));
        reporter.event(Event::BatchStarted { host: agent.host.clone(), steps: vec!["restore".to_owned()] });
        let result = tokio::select! {
            result = agent.call_with_progress(method, fields, &reporter) => result.map(Some),
            () = wait_for_signals(stops, 1) => Ok(None),
        };
        reporter.finish();
        result
    }

    /// Prints that a phase of the restore has finished. A closed output stream must not interrupt a
    /// restore, so errors are ignored.
    pub(crate) fn report(&self, text: &str) {
        let _ = self.ui.print_success(&format!("{text} ({:.1} s)\n", self.started.elapsed().as_secs_f64()));
    }

    pub(crate) fn setting(&self, name: &str) -> Duration {
        Duration::from_secs(self.workspace.inventory.context()["computed"][name].as_u64().unwrap_or_default())
    }

    /// Waits until the agents have cleaned up, then records the outcome and releases the lock.
    pub(crate) async fn close(mut self, outcome: Result<Exit, Failure>) -> Result<Exit, Failure> {
        if self.locked.is_some() && !matches!(outcome, Ok(Exit::Aborted)) {
            let mut stops = listen_for_stop_signals();
            tokio::select! {
                warnings = join_all(self.members.agents.iter_mut().map(HostAgent::end)) => {
                    warnings.iter().flatten().for_each(|warning| self.ui.print_error(&format!("warning: {warning}")));
                }
                () = wait_for_signals(&mut stops, 1) => return Ok(Exit::Aborted),
            }
        }
        match self.history_entry.take() {
            Some(entry) => entry.finish_with_exit(outcome),
            None => outcome,
        }
    }
}
