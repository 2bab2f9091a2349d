//! Takes a snapshot of all hosts and computes the plan from it.
//!
//! This module uses only probers, so it cannot change a host.

use std::collections::{BTreeMap, HashSet};
use std::time::Instant;

use super::world::World;
use super::{address_conflicts, first_look, preflight, reach, requirements};
use crate::error::{Exit, Failure};
use crate::exec::{Gathered, Sink, now, probe_all};
use crate::expand::needs;
use crate::facts::{Fact, Needs, Trusted};
use crate::plan::{Allowed, Assessment, LeftOut, Observed, Plan, Selection};
use crate::problem::Problems;
use crate::report::ui::Ui;
use crate::resource::Change;
use crate::transport::Prober;

/// Current file contents, keyed by host and path, and dry-run output, keyed by host and query.
pub(super) type Contents = BTreeMap<(String, String), String>;

/// The observed state of the hosts and the plan computed from it.
#[derive(Debug)]
pub(super) struct Reading {
    pub(super) observed: Observed,
    /// The time at which probing began.
    pub(super) read: Instant,
    /// The plan for the whole cluster, regardless of the selection.
    pub(super) plan: Plan,
    /// The changes that the selection excludes.
    pub(super) left_out: LeftOut,
    /// The effects of the selected changes on the cluster.
    pub(super) effects: Vec<String>,
    /// The selection as shown to the user, or an empty string if everything is selected.
    pub(super) words: String,
    /// The current contents of the files that would change, and the output of dry runs.
    pub(super) contents: Contents,
    /// The reasons why the plan cannot be applied now.
    pub(super) refusals: Vec<String>,
}

impl Reading {
    /// Restricts the snapshot's changes and effects to `selection`.
    fn select(mut self, world: &World, selection: &Selection) -> Self {
        let (planner, view) = (world.planner(), &self.observed.view);
        self.left_out = planner.left_out(selection, &self.plan, view);
        if !self.left_out.is_empty() {
            self.effects = planner.without(&self.plan, &self.left_out, view).effects;
        }
        self.words = selection.words();
        self
    }

    /// Returns the selected changes.
    pub(super) fn chosen(&self) -> impl Iterator<Item = &Assessment> {
        self.plan.chosen(&self.left_out)
    }

    /// Returns `Exit::Unreachable` if a host that the selection concerns is unreachable.
    pub(super) fn reached(&self, world: &World, selection: &Selection) -> Exit {
        let away = |host: &String| selection.concerns(host, &world.resources);
        if self.observed.unreachable.keys().any(away) { Exit::Unreachable } else { Exit::Clean }
    }
}

/// The options for taking a snapshot.
#[derive(Debug, Clone, Default)]
pub(super) struct Asked {
    /// Whether to fetch file contents for diffs.
    pub(super) diff: bool,
    pub(super) trusted: Trusted,
    pub(super) allowed: Allowed,
    pub(super) selection: Selection,
}

/// Probes the hosts, generates missing secrets, computes the plan and runs the preflight checks.
/// Also fetches file contents if diffs are requested.
pub(super) async fn read(
    world: &mut World,
    ui: &Ui,
    reached: &Gathered<Prober>,
    asked: &Asked,
    sink: &dyn Sink,
) -> Result<Reading, Failure> {
    let read = Instant::now();
    let mut needs = needs(&world.resources);
    // Hosts without resources are probed too, because their ledgers may list orphans.
    for name in names(world) {
        needs.entry(name.to_owned()).or_default().trusted = asked.trusted;
    }
    let mut observed = reach::observe(world, reached, &needs, sink).await?;
    drop(needs);
    reach::one_cluster(&observed)?;
    Problems::check(world.systems(&observed).refused())?;
    Problems::check(requirements::unmet(world, &observed))?;
    prune(world, &mut observed, reached, asked.allowed.destroy, sink).await?;
    world.check_selection(&asked.selection, observed.unreachable.keys())?;
    world.ensure_secrets(&observed, ui)?;
    let mut plan = world.planner().plan(&observed)?;
    let whose = plan.whose();
    if !whose.is_empty() {
        observed.update(probe_all(&reached.ok, &whose, &()).await.ok, now());
        plan = world.planner().plan(&observed)?;
    }
    let contents = if asked.diff { contents(&plan, reached).await } else { BTreeMap::new() };
    let (left_out, effects, words) = (LeftOut::new(), plan.effects.clone(), String::new());
    let refusals = Vec::new();
    let reading = Reading { observed, read, plan, left_out, effects, words, contents, refusals };
    let mut reading = reading.select(world, &asked.selection);
    let (strangers, first) = tokio::join!(
        address_conflicts::look(world, &reading.observed, reading.chosen(), reached, sink),
        first_look::look(world, &reading.observed, reading.chosen(), reached),
    );
    reading.refusals = preflight::asserted(reading.plan.changes());
    reading.refusals.extend(preflight::unfit(&reading.observed, reading.chosen()));
    reading.refusals.extend(strangers.refusals);
    reading.refusals.extend(requirements::interfaces(world, &reading.observed, reading.chosen()));
    reading.refusals.extend(first);
    reading.refusals.extend(requirements::other_major(world, &reading.observed, reading.chosen()));
    reading.effects.extend(strangers.remarks);
    Ok(reading)
}

/// Adds the orphaned resources to the graph and probes their current state.
pub(super) async fn prune(
    world: &mut World,
    observed: &mut Observed,
    reached: &Gathered<Prober>,
    destroy: bool,
    sink: &dyn Sink,
) -> Result<(), Failure> {
    let needs = world.prune(observed, destroy)?;
    let probed = probe_all(&reached.ok, &needs, sink).await;
    observed.lose(probed.failed);
    observed.update(probed.ok, now());
    Ok(())
}

/// Returns the names of the hosts that have resources, or of all hosts if the cluster is being
/// destroyed.
pub(super) fn names(world: &World) -> Vec<&str> {
    let holders: HashSet<&String> = world.resources.iter().flat_map(|resource| &resource.hosts).collect();
    let hosts = world.hosts.iter().filter(|host| world.goes || holders.contains(&host.name));
    hosts.map(|host| host.name.as_str()).collect()
}

/// Fetches the current contents of the files that would change, and the output of dry runs.
pub(super) async fn contents(plan: &Plan, reached: &Gathered<Prober>) -> Contents {
    let mut needs: BTreeMap<String, Needs> = BTreeMap::new();
    for assessment in plan.changes() {
        let written = matches!(assessment.change, Change::Create(_) | Change::Update(_));
        if let Some((question, text)) = assessment.kind.manage().dry_run().filter(|_| written) {
            needs.entry(assessment.host.to_string()).or_default().feed(question, text);
        }
        let Some((path, _)) = assessment.kind.text() else { continue };
        let differs = |field: &crate::resource::Field| field.name == "content" && !field.from.is_empty();
        if assessment.change.fields().iter().any(differs) {
            needs.entry(assessment.host.to_string()).or_default().contents.insert(path.to_owned());
        }
    }
    // The plan is already computed, so a host that fails now only lacks its diffs.
    let probed = probe_all(&reached.ok, &needs, &()).await;
    let mut contents = BTreeMap::new();
    for (host, facts) in probed.ok {
        for (path, fact) in facts.contents.into_iter().chain(facts.asks) {
            if let Fact::Present(text) = fact {
                contents.insert((host.clone(), path), text);
            }
        }
    }
    contents
}

/// Returns `Exit::Unreachable` if any host is unreachable.
pub(super) fn reached_all(observed: &Observed) -> Exit {
    if observed.unreachable.is_empty() { Exit::Clean } else { Exit::Unreachable }
}
