//! Takes a snapshot of all hosts and computes the plan from it. [`take_snapshot`] lists the phases.
//!
//! This module uses only read-only connections (probers), so it cannot change a host. Products take part through
//! `PlanChecks`.

use std::collections::{BTreeMap, HashSet};
use std::time::Instant;

use futures_util::future::join_all;

use super::{data_loss, outdated_checkout};
use crate::base::problem::Problems;
use crate::component::plan_checks::{Findings, ProposedChanges};
use crate::component::registry::plan_checks::PLAN_CHECKS;
use crate::connection::{connect, ssh_host};
use crate::exec::{EventSink, HostResults, now, probe_all, with_more_time};
use crate::facts::{Fact, Facts, Needs};
use crate::pipeline::preflight::{address_conflicts, checks, interfaces, probe, public_addresses};
use crate::plan::{Assessment, ExcludedChanges, ObservedState, Plan, PlanPermissions, Selection, disruption};
use crate::playbook::expand::Resource;
use crate::playbook::expand::needs;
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
    /// Returns a snapshot whose changes and effects are restricted to `selection`.
    fn new(
        workspace: &Workspace,
        observed: ObservedState,
        started_at: Instant,
        plan: Plan,
        selection: &Selection,
    ) -> Self {
        let (planner, view) = (workspace.planner(), &observed.view);
        let left_out = planner.excluded_changes(selection, &plan, view);
        let effects = if left_out.is_empty() {
            plan.effects.clone()
        } else {
            planner.filter_plan(&plan, &left_out, view).effects
        };
        let (selection_text, contents, refusals) = (selection.description(), BTreeMap::new(), Vec::new());
        Self { observed, started_at, plan, left_out, effects, selection_text, contents, refusals }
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

/// Runs the phases of a plan.
///
/// The orphans and the right to generate a secret are known only from the ledgers, so those two phases complete the
/// workspace. All others only read it.
pub(crate) async fn take_snapshot(
    workspace: &mut Workspace,
    ui: &Ui,
    reached: &HostResults<Prober>,
    options: &SnapshotOptions,
    sink: &dyn EventSink,
) -> Result<PlanSnapshot, Failure> {
    let started_at = Instant::now();
    let mut observed = observe_for_plan(workspace, reached, sink).await?;
    check_nodes(workspace, &observed).await?;
    add_and_probe_orphans(workspace, &mut observed, reached, options.allowed.destroy, sink).await?;
    workspace.check_selection(&options.selection, observed.unreachable.keys())?;
    workspace.ensure_secrets(&observed, ui)?;

    let workspace = &*workspace;
    check_secrets(workspace, &observed)?;
    let plan = compute_plan(workspace, &mut observed, reached).await?;
    let mut snapshot = PlanSnapshot::new(workspace, observed, started_at, plan, &options.selection);
    if options.diff {
        snapshot.contents = fetch_contents(&snapshot.plan, reached).await;
    }
    let Findings { warnings, refusals } = review(workspace, &snapshot, reached, options, sink).await;
    snapshot.effects.extend(warnings);
    snapshot.refusals = refusals;
    Ok(snapshot)
}

/// Probes all hosts, and the overloaded ones again with more time.
async fn observe_for_plan(
    workspace: &Workspace,
    reached: &HostResults<Prober>,
    sink: &dyn EventSink,
) -> Result<ObservedState, Failure> {
    let mut needs = plan_needs(workspace);
    let mut observed = connect::observe(workspace, reached, &needs, sink).await?;
    needs.retain(|host, _| observed.facts.get(host).is_some_and(Facts::is_overloaded));
    if !needs.is_empty() {
        observed.update(probe_all(&with_more_time(&reached.ok), &needs, sink).await.ok, now());
    }
    Ok(observed)
}

/// Returns the facts that a plan collects, by host.
pub(crate) fn plan_needs(workspace: &Workspace) -> BTreeMap<String, Needs> {
    let mut needs = needs(&workspace.resources);
    // Hosts without resources are probed too, because their ledgers may list orphans.
    for name in managed_host_names(workspace) {
        needs.entry(name.to_owned()).or_default();
    }
    for product in PLAN_CHECKS {
        product.add_needs(workspace, &mut needs);
    }
    needs
}

async fn check_nodes(workspace: &Workspace, observed: &ObservedState) -> Result<(), Failure> {
    connect::check_single_cluster(observed)?;
    for product in PLAN_CHECKS {
        product.check_nodes(workspace, observed).await?;
    }
    Problems::check(ssh_host::missing_addresses(workspace, &observed.facts).into_iter().collect())?;
    Ok(())
}

fn check_secrets(workspace: &Workspace, observed: &ObservedState) -> Result<(), Problems> {
    let problems = PLAN_CHECKS.iter().flat_map(|product| product.check_secrets(workspace, observed));
    Problems::check(problems.collect()).map(drop)
}

/// Computes the plan, and again if it depends on the packages that own existing files.
async fn compute_plan(
    workspace: &Workspace,
    observed: &mut ObservedState,
    reached: &HostResults<Prober>,
) -> Result<Plan, Problems> {
    let plan = workspace.planner().plan(observed)?;
    let ownership_queries = plan.package_ownership_needs();
    if ownership_queries.is_empty() {
        return Ok(plan);
    }
    observed.update(probe_all(&reached.ok, &ownership_queries, &()).await.ok, now());
    workspace.planner().plan(observed)
}

/// Collects the warnings and refusals of the selected changes.
async fn review(
    workspace: &Workspace,
    snapshot: &PlanSnapshot,
    reached: &HostResults<Prober>,
    options: &SnapshotOptions,
    sink: &dyn EventSink,
) -> Findings {
    let (observed, changes) = (&snapshot.observed, Vec::from_iter(snapshot.selected_changes()));
    let proposed = ProposedChanges { workspace, observed, probers: &reached.ok, changes: &changes };
    let general = general_findings(proposed, snapshot);
    let (of_products, of_hosts) = tokio::join!(
        join_all(PLAN_CHECKS.map(|product| product.review(proposed))),
        probe_preconditions(proposed, reached, sink),
    );
    let mut all = Vec::from_iter(of_products.into_iter().chain([general, of_hosts]));
    if !changes.is_empty() {
        all.push(Box::pin(outdated_checkout::examine(workspace, observed, &reached.ok)).await);
        all.push(data_losses(proposed, options.allowed.destroy));
    }
    all.into_iter().collect()
}

/// Returns the findings that need no further facts, and concern no particular product.
fn general_findings(proposed: ProposedChanges<'_>, snapshot: &PlanSnapshot) -> Findings {
    let ProposedChanges { workspace, observed, changes, .. } = proposed;
    let mut refusals = checks::failed_assertions(snapshot.plan.changes());
    refusals.extend(checks::host_blockers(observed, changes.iter().copied()));
    refusals.extend(interfaces::missing_interfaces(workspace, observed, changes.iter().copied()));
    refusals.extend(disruption::refusals(&workspace.resources, changes, observed));
    refusals.extend(disruption::unfinished_changes(
        &workspace.graph,
        &workspace.resources,
        changes,
        observed,
    ));
    let is_slow = snapshot.started_at.elapsed() >= workspace.inventory.ssh.probe_timeout.length()
        && changes.iter().any(|one| matches!(one.change, Change::Unreadable(_)));
    let slow =
        "Warning: some resources could not be read. If their node is slow, raise `probe_timeout` in [ssh]";
    let warnings =
        is_slow.then(|| slow.to_owned()).into_iter().chain(public_addresses::warnings(workspace, observed));
    Findings { warnings: warnings.collect(), refusals }
}

/// Probes the nodes on which the changes install or start something.
async fn probe_preconditions(
    ProposedChanges { workspace, observed, changes, .. }: ProposedChanges<'_>,
    reached: &HostResults<Prober>,
    sink: &dyn EventSink,
) -> Findings {
    let (conflicts, probed) = tokio::join!(
        address_conflicts::find_conflicts(workspace, observed, changes.iter().copied(), reached, sink),
        probe::probe_hosts(workspace, observed, changes.iter().copied(), reached),
    );
    Findings {
        warnings: [conflicts.remarks, probed.remarks].concat(),
        refusals: [conflicts.refusals, probed.blockers].concat(),
    }
}

/// Lists the data that the changes abandon or destroy, and refuses them unless that is allowed.
fn data_losses(proposed: ProposedChanges<'_>, is_allowed: bool) -> Findings {
    let losses = data_loss::describe(proposed.workspace, proposed.observed, proposed.changes.iter().copied());
    let refusal = (!losses.is_empty() && !is_allowed)
        .then(|| format!("{}; --allow-destroy accepts this", losses.join("; ")));
    Findings { warnings: losses, refusals: refusal.into_iter().collect() }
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
