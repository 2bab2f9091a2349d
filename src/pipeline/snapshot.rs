//! Takes a snapshot of all hosts and computes the plan from it.
//!
//! This module uses only read-only connections (probers), so it cannot change a host.

use std::collections::{BTreeMap, HashSet};
use std::time::Instant;

use super::{data_loss, outdated_checkout};
use crate::base::problem::Problems;
use crate::component::app::image::tags;
use crate::component::app::impact;
use crate::component::dr::operations::guards;
use crate::component::patroni::safety_changes;
use crate::component::postgres::operations::unlogged_tables;
use crate::component::postgres::systems::SystemCompatibility;
use crate::connection::connect;
use crate::exec::{EventSink, HostResults, now, probe_all};
use crate::facts::{Fact, Needs};
use crate::pipeline::preflight::{address_conflicts, checks, probe, public_addresses, requirements};
use crate::plan::{Assessment, ExcludedChanges, ObservedState, Plan, PlanPermissions, Selection, disruption};
use crate::playbook::expand::Resource;
use crate::playbook::expand::needs;
use crate::playbook::group::GroupId;
use crate::playbook::resource::Change;
use crate::report::error::{Exit, Failure};
use crate::report::ui::Ui;
use crate::transport::Prober;
use crate::workspace::Workspace;

/// Current file contents, keyed by host and path, and dry-run output, keyed by host and query.
pub(crate) type FetchedContents = BTreeMap<(String, String), String>;

/// The observed state of the hosts and the plan computed from it.
#[derive(Debug)]
pub(crate) struct PlanSnapshot {
    pub(crate) observed: ObservedState,
    /// The time at which probing began.
    pub(crate) started_at: Instant,
    /// The plan for the whole cluster, regardless of the selection.
    pub(crate) plan: Plan,
    /// The changes that the selection excludes.
    pub(crate) left_out: ExcludedChanges,
    /// The effects of the selected changes on the cluster.
    pub(crate) effects: Vec<String>,
    /// The selection as shown to the user, or an empty string if everything is selected.
    pub(crate) selection_text: String,
    /// The current contents of the files that would change, and the output of dry runs.
    pub(crate) contents: FetchedContents,
    /// The reasons why the plan cannot be applied now.
    pub(crate) refusals: Vec<String>,
}

impl PlanSnapshot {
    /// Restricts the snapshot's changes and effects to `selection`.
    fn select(mut self, workspace: &Workspace, selection: &Selection) -> Self {
        let (planner, view) = (workspace.planner(), &self.observed.view);
        self.left_out = planner.excluded_changes(selection, &self.plan, view);
        if !self.left_out.is_empty() {
            self.effects = planner.filter_plan(&self.plan, &self.left_out, view).effects;
        }
        self.selection_text = selection.description();
        self
    }

    /// Returns the selected changes.
    pub(crate) fn selected_changes(&self) -> impl Iterator<Item = &Assessment> {
        self.plan.selected_changes(&self.left_out)
    }

    /// Returns `Exit::Unreachable` if a host that the selected steps involve is unreachable.
    pub(crate) fn selection_exit(&self, resources: &[Resource], selection: &Selection) -> Exit {
        let is_concerned = |host: &String| selection.affects_host(host, resources);
        if self.observed.unreachable.keys().any(is_concerned) { Exit::Unreachable } else { Exit::Clean }
    }
}

/// The options for taking a snapshot.
#[derive(Debug, Clone, Default)]
pub(crate) struct SnapshotOptions {
    /// Whether to fetch file contents for diffs.
    pub(crate) diff: bool,
    pub(crate) allowed: PlanPermissions,
    pub(crate) selection: Selection,
}

/// Probes the hosts, generates missing secrets, computes the plan and runs the preflight checks.
/// Also fetches file contents if diffs are requested.
pub(crate) async fn take_snapshot(
    workspace: &mut Workspace,
    ui: &Ui,
    reached: &HostResults<Prober>,
    options: &SnapshotOptions,
    sink: &dyn EventSink,
) -> Result<PlanSnapshot, Failure> {
    let started_at = Instant::now();
    let mut observed = connect::observe(workspace, reached, &all_needs(workspace), sink).await?;
    connect::check_single_cluster(&observed)?;
    Box::pin(guards::check_plan(workspace, &observed)).await?;
    Problems::check(SystemCompatibility::new(workspace, &observed).errors())?;
    Problems::check(requirements::unmet_requirements(workspace, &observed))?;
    add_and_probe_orphans(workspace, &mut observed, reached, options.allowed.destroy, sink).await?;
    workspace.check_selection(&options.selection, observed.unreachable.keys())?;
    workspace.ensure_secrets(&observed, ui)?;
    Problems::check(requirements::unusable_certificates(workspace, &observed))?;
    let warnings = Box::pin(tags::examine(workspace, &observed, &reached.ok)).await;
    let mut plan = workspace.planner().plan(&observed)?;
    let ownership_queries = plan.package_ownership_needs();
    if !ownership_queries.is_empty() {
        observed.update(probe_all(&reached.ok, &ownership_queries, &()).await.ok, now());
        plan = workspace.planner().plan(&observed)?;
    }
    let contents = if options.diff { fetch_contents(&plan, reached).await } else { BTreeMap::new() };
    let (left_out, effects, selection_text) = (ExcludedChanges::new(), plan.effects.clone(), String::new());
    let refusals = Vec::new();
    let reading =
        PlanSnapshot { observed, started_at, plan, left_out, effects, selection_text, contents, refusals };
    let mut reading = reading.select(workspace, &options.selection);
    add_warnings(workspace, &mut reading, warnings);
    run_preflight_checks(workspace, &mut reading, reached, sink).await;
    if reading.selected_changes().next().is_some() {
        let findings = Box::pin(outdated_checkout::examine(workspace, &reading.observed, &reached.ok)).await;
        reading.effects.extend(findings.warnings);
        reading.refusals.extend(findings.refusals);
        add_data_losses(workspace, &mut reading, options.allowed.destroy);
    }
    Ok(reading)
}

fn all_needs(workspace: &Workspace) -> BTreeMap<String, Needs> {
    let mut needs = needs(&workspace.resources);
    // Hosts without resources are probed too, because their ledgers may list orphans.
    for name in managed_host_names(workspace) {
        needs.entry(name.to_owned()).or_default();
    }
    requirements::add_needs(&workspace.hosts, &mut needs);
    tags::add_needs(workspace, &mut needs);
    needs
}

/// Lists the data that the plan abandons or destroys, and refuses the plan unless that is allowed.
fn add_data_losses(workspace: &Workspace, reading: &mut PlanSnapshot, is_allowed: bool) {
    let losses = data_loss::describe(workspace, &reading.observed, reading.selected_changes());
    if !losses.is_empty() && !is_allowed {
        reading.refusals.push(format!("{}; --allow-destroy accepts this", losses.join("; ")));
    }
    reading.effects.extend(losses);
}

/// Runs the preflight checks on the selected changes, and stores the refusals and remarks in `reading`.
async fn run_preflight_checks(
    workspace: &Workspace,
    reading: &mut PlanSnapshot,
    reached: &HostResults<Prober>,
    sink: &dyn EventSink,
) {
    let (conflicts, probed) = tokio::join!(
        address_conflicts::find_conflicts(
            workspace,
            &reading.observed,
            reading.selected_changes(),
            reached,
            sink
        ),
        probe::probe_hosts(workspace, &reading.observed, reading.selected_changes(), reached),
    );
    let (observed, chosen) = (&reading.observed, || reading.selected_changes());
    let mut refusals = checks::failed_assertions(reading.plan.changes());
    refusals.extend(checks::host_blockers(observed, chosen()));
    refusals.extend(conflicts.refusals);
    refusals.extend(requirements::missing_interfaces(workspace, observed, chosen()));
    refusals.extend(requirements::incomplete_overlay(workspace, observed, chosen()));
    refusals.extend(probed.blockers);
    refusals.extend(requirements::lost_timescaledb_extension(&workspace.inventory, observed));
    refusals.extend(requirements::major_version_mismatch(workspace, observed, chosen()));
    refusals.extend(requirements::removed_upgrade_copy(workspace, observed, chosen()));
    let changes: Vec<&Assessment> = chosen().collect();
    refusals.extend(disruption::refusals(&workspace.resources, &changes, observed));
    refusals.extend(disruption::unfinished_changes(
        &workspace.graph,
        &workspace.resources,
        &changes,
        observed,
    ));
    if disruption::moves_leader(GroupId::PATRONI, &workspace.resources, &changes, &observed.view) {
        refusals.extend(unlogged_tables::check_move(workspace, &observed.view, &reached.ok).await.err());
    }
    reading.refusals = refusals;
    reading.effects.extend(conflicts.remarks);
    reading.effects.extend(probed.remarks);
}

/// Adds the orphaned resources to the graph and probes their current state.
pub(crate) async fn add_and_probe_orphans(
    workspace: &mut Workspace,
    observed: &mut ObservedState,
    reached: &HostResults<Prober>,
    destroy: bool,
    sink: &dyn EventSink,
) -> Result<(), Failure> {
    if destroy {
        workspace.allow_destructive_commands();
    }
    let mut needs = workspace.add_orphans(observed, destroy)?;
    data_loss::add_needs(workspace, observed, &mut needs);
    let probed = probe_all(&reached.ok, &needs, sink).await;
    observed.mark_unreachable(probed.failed);
    observed.update(probed.ok, now());
    Ok(())
}

/// Returns the names of the hosts that have resources, or of all hosts if the cluster is being
/// destroyed.
pub(crate) fn managed_host_names(workspace: &Workspace) -> Vec<&str> {
    let holders: HashSet<&String> = workspace.resources.iter().flat_map(|resource| &resource.hosts).collect();
    let hosts = workspace.hosts.iter().filter(|host| workspace.is_destroying || holders.contains(&host.name));
    hosts.map(|host| host.name.as_str()).collect()
}

/// Fetches the current contents of the files that would change, and the output of dry runs.
pub(crate) async fn fetch_contents(plan: &Plan, reached: &HostResults<Prober>) -> FetchedContents {
    let mut needs: BTreeMap<String, Needs> = BTreeMap::new();
    for assessment in plan.changes() {
        let written = matches!(assessment.change, Change::Create(_) | Change::Update(_));
        if let Some((query, text)) = assessment.kind.manage().diff_query().filter(|_| written) {
            needs.entry(assessment.host.to_string()).or_default().add_query_with_input(query, text);
        }
        let Some((path, _)) = assessment.kind.path_and_content() else { continue };
        let differs = |field: &crate::playbook::resource::FieldChange| {
            field.name == "content" && !field.from.is_empty()
        };
        if assessment.change.fields().iter().any(differs) {
            needs.entry(assessment.host.to_string()).or_default().contents.insert(path.to_owned());
        }
    }
    // The plan is already computed, so if a host fails now, only the diffs for that host are missing.
    let probed = probe_all(&reached.ok, &needs, &()).await;
    let mut contents = BTreeMap::new();
    for (host, facts) in probed.ok {
        for (path, fact) in facts.contents.into_iter().chain(facts.query_outputs) {
            if let Fact::Present(text) = fact {
                contents.insert((host.clone(), path), text);
            }
        }
    }
    contents
}

/// Returns `Exit::Unreachable` if any host is unreachable.
pub(crate) fn reachability_exit(observed: &ObservedState) -> Exit {
    if observed.unreachable.is_empty() { Exit::Clean } else { Exit::Unreachable }
}

fn add_warnings(workspace: &Workspace, reading: &mut PlanSnapshot, of_images: Vec<String>) {
    let changes: Vec<_> = reading.selected_changes().collect();
    let is_slow = reading.started_at.elapsed() >= workspace.inventory.ssh.probe_timeout.length()
        && changes.iter().any(|one| matches!(one.change, Change::Unreadable(_)));
    let mut interruptions = impact::describe(workspace, &reading.observed, &changes);
    interruptions.extend(safety_changes::describe(&changes));
    reading.effects.extend(interruptions.into_iter().chain(of_images));
    reading.effects.extend(is_slow.then(|| {
        "Warning: some resources could not be read. If their node is slow, raise `probe_timeout` in [ssh]"
            .to_owned()
    }));
    reading.effects.extend(public_addresses::warnings(workspace, &reading.observed));
}
