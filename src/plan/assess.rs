//! Assesses one resource on one host: resolves its content, then compares it with the host's facts.

use arcstr::ArcStr;
use data_encoding::HEXLOWER;

use super::lint::lint_content;
use super::observed::ObservedState;
use crate::base::problem::Problems;
use crate::facts::Facts;
use crate::plan::graph::Graph;
use crate::playbook::Once;
use crate::playbook::expand::Resource;
use crate::playbook::render::Renderer;
use crate::playbook::resource::{
    ActualState, Change, FieldChange, Fields, Kind, OnChange, PendingAction, ResolveError, ServiceAction,
    Unit,
};
use crate::secrets::Secrets;

/// The inputs for assessing resources, apart from the observed state.
#[derive(Debug, Clone, Copy)]
pub struct Planner<'a> {
    pub resources: &'a [Resource],
    pub graph: &'a Graph,
    pub renderer: &'a Renderer,
    pub secrets: Option<&'a Secrets>,
}

/// Whether a change would overwrite an object that hacluster does not manage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ForeignStatus {
    /// Nothing is overwritten, or the object is managed by hacluster or was installed by a package.
    #[default]
    NotForeign,
    /// hacluster does not manage the object, but the step or the user allows hacluster to take it over.
    Adopted,
    /// hacluster does not manage the object and must not overwrite it.
    Conflict,
}

/// The result of comparing one resource with the facts of one host.
#[derive(Debug, Clone)]
pub struct Assessment {
    /// The index of the resource in [`Planner::resources`].
    pub index: usize,
    pub id: ArcStr,
    pub host: ArcStr,
    /// The resource's kind with its content resolved.
    pub kind: Kind,
    pub change: Change,
    /// The observed fields, which are used to detect drift.
    pub have: Option<Fields>,
    /// Whether the content could not be resolved because the secrets are unavailable.
    pub lacks_secrets: bool,
    /// Whether the change would overwrite an object that hacluster does not manage.
    pub foreign: ForeignStatus,
    /// The reason why the resource is kept although it is orphaned.
    pub retention_reason: Option<ArcStr>,
    /// The content hash of an unchanged file, which [`Self::compact`] keeps instead of the text.
    pub(super) content_hash: Option<[u8; 32]>,
}

impl Planner<'_> {
    /// Returns the host on which `resource` is assessed and applied, or `None` if no suitable host
    /// is reachable.
    ///
    /// A resource that runs on the leader is deferred while the leader is unreachable, because any
    /// other host could only wait for the leader as well.
    pub fn host_of(&self, resource: &Resource, observed: &ObservedState) -> Option<String> {
        let is_reachable = |host: &str| observed.facts.contains_key(host);
        let leader = resource.leader(&observed.view);
        if leader.is_some_and(|host| observed.unreachable.contains_key(host)) {
            return None;
        }
        let leader = leader.filter(|host| is_reachable(host));
        let candidates = if resource.once == Some(Once::First) { 1 } else { resource.hosts.len() };
        let first =
            || resource.hosts.iter().take(candidates).map(String::as_str).find(|host| is_reachable(host));
        leader.or_else(first).map(str::to_owned)
    }

    /// Assesses the resource at `index` on `host`.
    pub fn assess(&self, index: usize, host: &str, observed: &ObservedState) -> Result<Assessment, Problems> {
        let resource = &self.resources[index];
        let no_facts = Facts::default();
        let facts = observed.facts.get(host).unwrap_or(&no_facts);
        let (id, kind) = (resource.id.clone(), resource.kind.clone());
        let mut assessment = Assessment::new(index, id, host, kind, Change::None);
        match resource.resolve_in(self.renderer, self.secrets, facts, &observed.view) {
            Ok(kind) => assessment.kind = kind,
            Err(ResolveError::NoSecrets) => assessment.lacks_secrets = true,
            Err(ResolveError::Render(problems)) => return Err(problems),
            // An existing file stays as it is while the node with its value is down.
            Err(error @ ResolveError::NotObserved(_)) => {
                if resource.kind.manage().actual_state(facts, &observed.view) == ActualState::Absent {
                    assessment.change = Change::Late(error.to_string());
                }
                return Ok(assessment);
            }
            Err(error @ (ResolveError::Pki(_) | ResolveError::Io(_) | ResolveError::Password(..))) => {
                assessment.change = Change::Unreadable(error.to_string());
                return Ok(assessment);
            }
        }
        let manage = assessment.kind.manage();
        let have = manage.actual_state(facts, &observed.view);
        let change = manage.diff(facts, &observed.view);
        // The leader of a read-only group never becomes writable. Its objects arrive through replication.
        if matches!(have, ActualState::Deferred(_))
            && resource.once == Some(Once::Leader)
            && resource.group.is_some_and(|group| group.is_read_only(&observed.view))
        {
            return Ok(assessment);
        }
        if matches!(change, Change::Create(_) | Change::Update(_)) {
            self.inspect_content(resource, &mut assessment.kind, &change, facts)?;
        }
        if let ActualState::Fields(fields) = have {
            assessment.retention_reason = orphan_retention_reason(&assessment.kind, facts).map(ArcStr::from);
            assessment.have = Some(fields);
        }
        assessment.change = change;
        assessment.compact(&resource.kind);
        Ok(assessment)
    }

    /// Lints the content that `change` writes, and finds out why a file changes.
    fn inspect_content(
        &self,
        resource: &Resource,
        kind: &mut Kind,
        change: &Change,
        facts: &Facts,
    ) -> Result<(), Problems> {
        lint_content(resource, kind, facts, self.renderer, self.secrets)?;
        if let Kind::File(file) = kind {
            let template =
                file.template.as_ref().and_then(|name| self.renderer.text(name)).unwrap_or_default();
            file.classify_change(change, facts, template, |line| self.renderer.has_line(line));
        }
        Ok(())
    }
}

fn orphan_retention_reason(kind: &Kind, facts: &Facts) -> Option<String> {
    let Kind::Gone(orphan) = kind else { return None };
    orphan.kept_reason(facts)
}

impl Assessment {
    pub fn new(index: usize, id: ArcStr, host: &str, kind: Kind, change: Change) -> Self {
        Self {
            index,
            id,
            host: host.into(),
            kind,
            change,
            have: None,
            lacks_secrets: false,
            foreign: ForeignStatus::NotForeign,
            retention_reason: None,
            content_hash: None,
        }
    }

    /// Drops the resolved content and the observed fields of a simple resource that is unchanged,
    /// and keeps only the content hash. This limits memory use with hundreds of hosts that have
    /// hundreds of files each.
    pub(super) fn compact(&mut self, unresolved: &Kind) {
        use Kind::{Directory, File, Group, Package, User};
        let is_simple = matches!(self.kind, File(_) | Directory(_) | Package(_) | User(_) | Group(_));
        if is_simple && self.change.is_none() && !self.lacks_secrets {
            let hash = self.have.take().and_then(|mut have| have.remove("content"));
            self.content_hash = hash.and_then(|hash| HEXLOWER.decode(hash.as_bytes()).ok()?.try_into().ok());
            self.kind = unresolved.clone();
        }
    }

    /// Returns the units that the change restarts or reloads.
    pub(crate) fn notified_units<'r>(&self, resources: &'r [Resource]) -> &'r [(String, OnChange)] {
        match &self.kind {
            Kind::File(file) if file.changes_only_comments => &[],
            _ => &resources[self.index].notifies,
        }
    }

    /// Returns the fields of the desired state.
    pub fn desired_fields(&self) -> Fields {
        let mut want = self.kind.manage().desired_state().unwrap_or_default();
        want.extend(self.content_hash.as_ref().map(|hash| ("content".to_owned(), HEXLOWER.encode(hash))));
        want
    }

    /// Returns the restart or reload that is already pending, or that
    /// earlier changes in the plan will require.
    pub fn pending_action(&self) -> Option<PendingAction<'_>> {
        PendingAction::among(self.change.fields())
    }

    /// Returns whether the pending action is a restart.
    pub(crate) fn has_pending_restart(&self) -> bool {
        self.pending_action().is_some_and(PendingAction::is_restart)
    }

    /// Adds the restart or reload (`action`) that the change `source` will require.
    ///
    /// Nothing is added if the unit is about to be started, is removed, or has a change that is on
    /// hold. A pending restart also covers a reload, and a pending restart with a known reason
    /// keeps that reason.
    pub(crate) fn add_pending_action(&mut self, action: ServiceAction, source: &str) {
        let starts = self.change.new_value("state").is_some() || self.change.new_value("masked").is_some();
        let takes_precedence =
            |pending: PendingAction<'_>| action == ServiceAction::Reload || pending.reason.is_some();
        let is_covered = self.has_pending_restart() && self.pending_action().is_some_and(takes_precedence);
        if starts || is_covered || self.change == Change::Remove || self.change.blocked_reason().is_some() {
            return;
        }
        let mut rows: Vec<FieldChange> =
            self.change.fields().iter().filter(|f| f.name != Unit::CONFIGURATION).cloned().collect();
        rows.push(action.after_change(source));
        self.change = Change::Update(rows);
    }
}
