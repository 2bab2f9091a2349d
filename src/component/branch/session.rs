//! The agents that create a branch, or a temporary instance of the same kind for `undo` and `app deploy --check`.

use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::base::printed_command::HACLUSTER;
use crate::component::pgbackrest::Instance;
use crate::component::pgbackrest::operations::members::MemberState;
use crate::component::pgbackrest::operations::resolve::Request;
use crate::component::pgbackrest::operations::session::Session;
use crate::connection::host_agent::HostAgent;
use crate::report::error::{Failure, Reason};
use crate::report::task_progress::TaskProgress;
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The data from which an instance started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Source {
    Base,
    Snapshot,
    Backup,
}

/// When the session ends, the agents remove any instance that has not been handed over as a branch.
pub(crate) struct BranchSession<'a> {
    pub recovery: Session<'a>,
    /// The member that runs the instance.
    pub member: usize,
}

impl<'a> BranchSession<'a> {
    pub(crate) async fn open(
        ui: &'a Ui,
        workspace: &'a Workspace,
        on: Option<&str>,
    ) -> Result<Self, Failure> {
        let instance = Instance::all(&workspace.inventory).remove(0);
        let recovery = Session::open_with(ui, workspace, instance, "undo.agent").await?;
        let member = choose_member(&recovery.members.states, on).ok_or_else(|| {
            let message = format!("PostgreSQL does not run on {}", on.unwrap_or("any reachable node"));
            Failure::new(Reason::Unreachable, message).hint(format!("see `{HACLUSTER} status`"))
        })?;
        Ok(Self { recovery, member })
    }

    pub(crate) fn host(&self) -> &str {
        &self.recovery.members.states[self.member].host
    }

    pub(crate) fn primary(&self) -> Option<usize> {
        self.recovery.members.states.iter().position(|state| state.is_primary)
    }

    /// Returns the position in the WAL that the primary had when this session began.
    pub(crate) fn position(&self) -> u64 {
        self.primary().and_then(|at| self.recovery.members.states[at].position).unwrap_or(0)
    }

    pub(crate) fn agent(&mut self, member: usize) -> &mut HostAgent {
        &mut self.recovery.members.agents[member]
    }

    /// Runs a long request, and shows its progress.
    pub(crate) async fn run<T: DeserializeOwned>(
        &mut self,
        member: usize,
        task: &str,
        (method, fields): (&str, Value),
    ) -> Result<T, Failure> {
        let ui = self.recovery.ui;
        let agent = self.agent(member);
        let progress = TaskProgress::start(ui, &agent.host, task);
        let result = agent.call_with_progress(method, fields, &progress).await;
        progress.finish();
        result
    }

    /// Starts a writable instance as of `at`, or of now. Returns the description of that point.
    pub(crate) async fn start_branch(
        &mut self,
        name: &str,
        lifetime: Duration,
        at: Option<&Request<'_>>,
    ) -> Result<String, Failure> {
        let states = &self.recovery.members.states;
        if let Some(holder) = states.iter().find(|state| state.branches.iter().any(|other| other == name)) {
            let failure =
                Failure::new(Reason::Usage, format!("{} already has the branch {name}", holder.host));
            return Err(failure.hint(format!("delete it with `{HACLUSTER} branch delete {name}`")));
        }
        let mut fields = json!({ "name": name, "seconds": lifetime.as_secs() });
        let (method, origin) = if let Some(request) = at {
            let resolved = request.resolve(&mut self.recovery).await?;
            resolved
                .warnings
                .iter()
                .for_each(|warning| self.recovery.ui.note(&format!("warning: {warning}")));
            let (plan, files) = (&resolved.plan, &resolved.catalog.history_files);
            let text = files.get(&plan.timeline).map_or("", String::as_str);
            fields["history"] =
                json!({ "timeline": plan.timeline, "text": text, "backup_end": plan.backup.stop.0 });
            fields["plan"] = plan.request();
            ("branch_at", resolved.description)
        } else {
            fields["position"] = self.position().into();
            ("branch_now", jiff::Timestamp::now().strftime("%F %T UTC").to_string())
        };
        let source = self.run(self.member, "branch", (method, fields)).await?;
        self.note_slow_source(source);
        Ok(origin)
    }

    pub(crate) fn note_slow_source(&self, source: Source) {
        let (host, keepers) = (self.host(), self.recovery.workspace.names_with_role("branches"));
        let cause = match keepers.first() {
            _ if source != Source::Backup => return,
            None => "the inventory has no [branches]".to_owned(),
            Some(keeper) if *keeper != host => format!("the base copy on {keeper} was not available"),
            Some(_) => "no snapshot of the base copy was suitable".to_owned(),
        };
        self.recovery.ui.note(&format!("{host} restored a backup, which is slower, because {cause}."));
    }

    /// Waits until the instance is removed, so that the command can be repeated at once.
    pub(crate) async fn close<T>(mut self, outcome: Result<T, Failure>) -> Result<T, Failure> {
        self.agent(self.member).end().await;
        outcome
    }
}

/// Prefers the node of the base copy, and then a replica that is not a last resort such as the NAS.
fn choose_member(states: &[MemberState], on: Option<&str>) -> Option<usize> {
    let running = states.iter().enumerate().filter(|(_, state)| state.position.is_some());
    let allowed = running.filter(|(_, state)| on.is_none_or(|on| on == state.host));
    let best = allowed.min_by_key(|(_, state)| (!state.has_snapshots, state.is_primary, !state.can_lead));
    best.map(|(member, _)| member)
}
