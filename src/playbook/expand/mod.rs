//! Expansion of playbooks into resources.
//!
//! [`expand`] evaluates every playbook for every node that has its role. It evaluates `when` and `each`,
//! renders the strings of each step, and returns one [`Resource`] for each managed object. `expansion`
//! contains the iteration and the conflict checks, and `fill` renders the strings. `outputs` expands the
//! `[[output]]` tables in the same way, `stores` the `[[data]]` tables, and `monitoring` the metrics,
//! probes and alerts.
//!
//! Expansion reads only the inventory. Resource ids, paths and the probes that [`needs`] derives from them
//! therefore never depend on facts. Content that requires facts or secrets, such as a template, is rendered
//! later by [`Resource::resolve`].

mod expansion;
mod fill;
mod group;
mod launchers;
mod monitoring;
mod outputs;
mod stores;

pub use outputs::{Output, expand_outputs};
pub use stores::{Store, expand_stores};

use std::collections::{BTreeMap, BTreeSet};

use arcstr::ArcStr;
use minijinja::context;
use minijinja::value::{Serde, Value};
use serde_json::Value as Json;

use crate::base::problem::Problems;
use crate::base::shared::Shared;
use crate::base::span::{Source, SourceLocation};
use crate::facts::group_member::GroupMember;
use crate::facts::release::program_features;
use crate::facts::{Facts, Needs, View};
use crate::playbook::group::GroupId;
use crate::playbook::render::{RenderError, Renderer};
use crate::playbook::resource::{Kind, OnChange, Orphan, ResolveError, Resolver};
use crate::playbook::{Once, Phase, Playbook};
use crate::secrets::Secrets;

/// A managed object, with the step that declares it and its scheduling constraints.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Resource {
    /// The resource id, such as `node1/file:/etc/hosts`, or `cluster/wait:...` for a step that runs once per
    /// cluster.
    pub id: ArcStr,
    /// The node that the resource is on, or all candidate nodes if the step runs once per cluster.
    pub hosts: Shared<Vec<String>>,
    pub once: Option<Once>,
    pub kind: Kind,
    pub playbook: ArcStr,
    pub step: ArcStr,
    pub item: Option<String>,
    /// The names of the independent things that the resource serves, separated by spaces. Its owner comes first.
    scopes: ArcStr,
    pub phase: Phase,
    pub rolling: bool,
    /// Whether the change can lock hacluster out, so that a new SSH connection must confirm it. The flag is
    /// also set on the units that such a resource notifies.
    pub confirm: bool,
    /// Whether the resource is applied to one node at a time, stopping after the first failure.
    pub serial: bool,
    /// The groups whose members a disruptive change can take down, or `None` for all groups.
    pub disrupts: Option<Shared<Vec<GroupId>>>,
    pub group: Option<GroupId>,
    /// Whether the resource follows its group's rolling order although another playbook creates the group's
    /// members.
    pub guest: bool,
    pub limit: Option<ArcStr>,
    /// The units to restart or reload when this resource changes.
    pub notifies: Vec<(String, OnChange)>,
    pub location: Shared<SourceLocation>,
    context: Shared<Value>,
}

impl Resource {
    /// Creates the resource for an orphan: a ledger entry that no step declares any more.
    pub fn orphaned(id: &str, host: &str, orphan: Orphan, playbook: &str) -> Self {
        Self {
            id: id.into(),
            hosts: vec![host.to_owned()].into(),
            once: None,
            kind: Kind::Gone(orphan.into()),
            playbook: playbook.into(),
            step: ArcStr::new(),
            item: None,
            scopes: ArcStr::new(),
            phase: Phase::Configure,
            rolling: false,
            confirm: false,
            serial: false,
            disrupts: None,
            group: None,
            guest: false,
            limit: None,
            notifies: Vec::new(),
            location: SourceLocation { source: Source::new(format!("the ledger of {host}"), ""), span: 0..0 }
                .into(),
            context: Value::UNDEFINED.into(),
        }
    }

    /// Adds the facts that determine whether the resource changes, and whether that change notifies a unit.
    pub fn add_needs(&self, needs: &mut Needs) {
        self.kind.manage().add_needs(needs);
        if let Kind::File(file) = &self.kind
            && !self.notifies.is_empty()
            && file.can_have_comments()
        {
            needs.contents.insert(file.path.clone());
        }
    }

    /// Returns true if this resource creates a member of its group. The group's health gate waits for such
    /// resources.
    pub fn makes_member(&self) -> bool {
        !self.guest && self.kind.manage().creates_member()
    }

    /// Returns the independent thing that the resource belongs to, such as an application.
    pub fn scope(&self) -> Option<&str> {
        self.scopes.split_whitespace().next()
    }

    /// Returns the scopes that the resource names after its own.
    pub fn other_scopes(&self) -> impl Iterator<Item = &str> {
        self.scopes.split_whitespace().skip(1)
    }

    /// Returns whether `other` belongs to one of this resource's other scopes.
    pub fn holds_back(&self, other: &Self) -> bool {
        self.other_scopes().any(|scope| other.scope() == Some(scope))
    }

    /// Returns whether both resources have scopes and share none, so that one may proceed after the other has failed.
    pub fn is_independent_of(&self, other: &Self) -> bool {
        let is_shared = |own| other.scopes.split_whitespace().any(|theirs| theirs == own);
        self.scope().is_some() && other.scope().is_some() && !self.scopes.split_whitespace().any(is_shared)
    }

    /// Returns the member of a declared group that this resource runs.
    pub fn group_member(&self) -> Option<&GroupMember> {
        let Kind::Unit(unit) = &self.kind else { return None };
        unit.member.as_deref()
    }

    /// Returns the resource's node, or `None` if the step runs once per cluster.
    pub fn host(&self) -> Option<&str> {
        if self.once.is_some() { None } else { self.hosts.first().map(String::as_str) }
    }

    /// Returns the group's current leader, if the step runs on the leader and that node is a candidate.
    pub fn leader(&self, view: &View) -> Option<&str> {
        let group = self.group.filter(|_| self.once == Some(Once::Leader))?;
        let leader = group.leader_host(view)?;
        self.hosts.iter().find(|host| **host == leader).map(String::as_str)
    }

    /// Returns the string value of `table.key` in the resource's template variables.
    pub fn setting(&self, table: &str, key: &str) -> Option<String> {
        self.context.get_attr(table).ok()?.get_attr(key).ok()?.as_str().map(str::to_owned)
    }

    /// Returns the value of `table.key` as a `u16`, such as a port.
    pub fn number(&self, table: &str, key: &str) -> Option<u16> {
        self.context.get_attr(table).ok()?.get_attr(key).ok()?.try_into().ok()
    }

    /// Like [`Self::resolve_in`], with a placeholder for a value from another node.
    pub fn resolve(
        &self,
        renderer: &Renderer,
        secrets: Option<&Secrets>,
        facts: &Facts,
        now: u64,
    ) -> Result<Kind, ResolveError> {
        ResourceResolver { resource: self, renderer, secrets, facts, now, observed: None }.resolve()
    }

    /// Returns the resource's definition with all content that depends on facts or secrets filled in.
    pub fn resolve_in(
        &self,
        renderer: &Renderer,
        secrets: Option<&Secrets>,
        facts: &Facts,
        view: &View,
    ) -> Result<Kind, ResolveError> {
        let name = self.observed_name();
        let observed = name.map(|name| view.observed.get(name).map_or_default(Vec::as_slice));
        // A command can do without the list, because its input is not compared.
        if let (Some(name), Some([]), Kind::File(_)) = (name, observed, &self.kind) {
            return Err(ResolveError::NotObserved(name.to_owned()));
        }
        ResourceResolver { resource: self, renderer, secrets, facts, now: view.now, observed }.resolve()
    }

    /// Returns whether the resource comes from this step, as `--target PLAYBOOK/STEP` selects it.
    pub fn is_step(&self, playbook: &str, step: &str) -> bool {
        self.playbook == playbook && self.step == step
    }

    /// Returns the name of the value that the resource needs from the probes of other hosts.
    pub(crate) fn observed_name(&self) -> Option<&str> {
        match &self.kind {
            Kind::File(file) => file.observed.as_deref(),
            Kind::Command(command) => command.observed.as_deref(),
            _ => None,
        }
    }

    /// Renders the template `name` with this resource's variables.
    pub fn render(&self, renderer: &Renderer, name: &str, facts: &Facts) -> Result<String, RenderError> {
        renderer.template(name, &self.template_context(facts))
    }

    /// Returns the variables that the templates of this resource can read.
    pub fn template_context(&self, facts: &Facts) -> Value {
        let host = self.context.get_attr("host").unwrap_or_default();
        let programs = program_features(facts, |table, key| self.setting(table, key));
        let known = context! { ..Value::from(Serde(&programs)), ..Value::from(Serde(&facts.identity)) };
        let host = context! { facts => known, ..host };
        let mut context = context! { host => host, ..Value::clone(&self.context) };
        if self.observed_name().is_some() {
            context = context! { observed => vec!["placeholder"], ..context };
        }
        // If the user has a component named `step`, its table takes precedence over the `step` variable.
        if context.get_attr("step").is_ok_and(|table| !table.is_undefined()) {
            return context;
        }
        context! { step => context! { kind => self.kind.word() }, ..context }
    }
}

struct ResourceResolver<'a> {
    resource: &'a Resource,
    renderer: &'a Renderer,
    secrets: Option<&'a Secrets>,
    facts: &'a Facts,
    now: u64,
    observed: Option<&'a [String]>,
}

impl ResourceResolver<'_> {
    fn resolve(&self) -> Result<Kind, ResolveError> {
        let mut kind = self.resource.kind.clone();
        kind.manage_mut().resolve(self)?;
        Ok(kind)
    }
}

impl Resolver for ResourceResolver<'_> {
    fn setting(&self, table: &str, key: &str) -> serde_json::Value {
        let value = self.resource.context.get_attr(table).and_then(|table| table.get_attr(key));
        value.ok().and_then(|value| serde_json::to_value(&value).ok()).unwrap_or_default()
    }

    fn template(&self, name: &str) -> Result<String, ResolveError> {
        let mut context = self.resource.template_context(self.facts);
        if let Some(observed) = self.observed {
            context = context! { observed => observed.to_vec(), ..context };
        }
        self.renderer.template(name, &context).map_err(|error| match error {
            RenderError::Problems(problems) => ResolveError::Render(problems),
            RenderError::NoSecrets => ResolveError::NoSecrets,
        })
    }

    fn secrets(&self) -> Option<&Secrets> {
        self.secrets
    }

    fn facts(&self) -> &Facts {
        self.facts
    }

    fn now(&self) -> u64 {
        self.now
    }
}

/// Returns, for each node, the facts that its probe must collect for these resources.
pub fn needs(resources: &[Resource]) -> BTreeMap<String, Needs> {
    let mut all: BTreeMap<String, Needs> = BTreeMap::new();
    for resource in resources {
        for host in &resource.hosts {
            resource.add_needs(all.entry(host.clone()).or_default());
        }
    }
    let distinct: BTreeSet<_> =
        all.values().flat_map(|needs| [&needs.paths, &needs.hashes]).cloned().collect();
    for paths in all.values_mut().flat_map(|needs| [&mut needs.paths, &mut needs.hashes]) {
        paths.share(distinct.iter());
    }
    all
}

/// Expands all playbooks. `context` holds the inventory's template variables, including `hosts`.
pub fn expand(
    playbooks: &[Playbook],
    context: &Json,
    renderer: &Renderer,
) -> Result<Vec<Resource>, Problems> {
    let mut work = expansion::Expansion::new(context, renderer);
    let hosts = context["hosts"].as_array().map_or_default(Vec::as_slice);
    let stores = stores::collect(&work, playbooks, context)?;
    work.extend_computed(stores::variables(&stores));
    let declared = monitoring::Declared::collect(&work, playbooks, hosts)?;
    work.extend_computed(Value::from(Serde(&declared)));
    let mut problems = Vec::new();
    for playbook in playbooks {
        let creates_members = |other: &&Playbook| {
            playbook.needs.iter().any(|name| *name == other.name) && other.group == playbook.group
        };
        work.kind_cache.clear();
        work.guest = playbook.group.is_some() && playbooks.iter().any(|other| creates_members(&other));
        let is_dependent = |other: &&Playbook| other.needs.iter().any(|name| *name == playbook.name);
        work.dependents = playbooks.iter().filter(is_dependent).map(|other| other.name.clone()).collect();
        for host in hosts {
            if let Err(Problems(mut more)) = work.expand_playbook(playbook, host) {
                problems.append(&mut more);
            }
        }
    }
    Problems::check(problems)?;
    experimental_programs(playbooks, &work.resources.iter().collect::<Vec<_>>(), renderer)?;
    group::assign_declared_groups(&mut work, playbooks, hosts)?;
    launchers::attach(&mut work.resources);
    work.resources.shrink_to_fit();
    follow_leader(&mut work.resources);
    propagate_confirmation(&mut work.resources);
    attach_managed_files(&mut work.resources);
    Ok(work.resources)
}

/// Returns the names of the experimental programs that `resources` manage.
pub fn experimental_programs<'a>(
    playbooks: &'a [Playbook],
    resources: &[&Resource],
    renderer: &Renderer,
) -> Result<Vec<&'a str>, Problems> {
    let mut names = Vec::new();
    for playbook in playbooks {
        let Some(program) = &playbook.experimental else { continue };
        let is_own = |one: &&&Resource| one.playbook == playbook.name && !matches!(one.kind, Kind::Gone(_));
        let Some(resource) = resources.iter().find(is_own) else { continue };
        let condition = program.when.as_ref().map(|when| {
            renderer.expression(
                when.get_ref(),
                &expansion::location(&playbook.source, when),
                &resource.context,
            )
        });
        if condition.transpose()?.is_none_or(|value| value.is_true()) {
            names.push(program.name.as_str());
        }
    }
    Ok(names)
}

/// Returns the hosts on which the leader of `group` can run.
pub(crate) fn member_hosts<'a>(
    resources: impl IntoIterator<Item = &'a Resource>,
    group: GroupId,
) -> Vec<String> {
    let members = resources.into_iter().filter(|r| r.rolling && r.group == Some(group));
    let mut seen = BTreeSet::new();
    members.flat_map(|r| &r.hosts).filter(|host| seen.insert(*host)).cloned().collect()
}

/// Makes every member a candidate for the shared objects that only the leader can change, because the leader can
/// move to a node on which the object's playbook does not run.
fn follow_leader(resources: &mut [Resource]) {
    let groups: BTreeSet<GroupId> = resources.iter().filter_map(|r| r.group).collect();
    for group in groups.into_iter().filter(|group| group.writes_only_on_leader()) {
        // A guest playbook can also run on nodes that are not members.
        let members = member_hosts(resources.iter().filter(|r| !r.guest), group);
        let on_leader =
            resources.iter_mut().filter(|r| r.once == Some(Once::Leader) && r.group == Some(group));
        for object in on_leader.filter(|r| r.kind.manage().shared_store() == group.shared_store()) {
            for member in &members {
                if !object.hosts.contains(member) {
                    object.hosts.push(member.clone());
                }
            }
        }
    }
}

/// Propagates `confirm` to the notified units, because a change takes effect only when a unit reads it.
/// Every resource that needs confirmation is also made serial.
fn propagate_confirmation(resources: &mut [Resource]) {
    let notified = |r: &Resource| -> Vec<_> {
        r.notifies.iter().map(|(unit, _)| (r.hosts.clone(), unit.clone())).collect()
    };
    let units: BTreeSet<_> = resources.iter().filter(|r| r.confirm).flat_map(notified).collect();
    for resource in resources {
        if let Kind::Unit(unit) = &resource.kind {
            resource.confirm |= units.contains(&(resource.hosts.clone(), unit.full_name()));
        }
        resource.serial |= resource.confirm;
    }
}

/// Gives each unit the paths of the managed files on its node, so that it can recognize unmanaged files.
fn attach_managed_files(resources: &mut [Resource]) {
    let mut files: BTreeMap<_, Shared<Vec<String>>> = BTreeMap::new();
    for resource in resources.iter() {
        if let Kind::File(file) = &resource.kind {
            files.entry(resource.hosts.clone()).or_default().push(file.path.clone());
        }
    }
    let distinct: BTreeSet<_> = files.values().cloned().collect();
    for paths in files.values_mut() {
        paths.share(distinct.iter());
    }
    for resource in resources {
        if let Kind::Unit(unit) = &mut resource.kind {
            unit.ours = files.get(&resource.hosts).cloned().unwrap_or_default();
        }
    }
}
