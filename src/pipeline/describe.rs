//! Converts a plan into a `PlanReport`, with a reason and a diff for each change. Secrets are
//! redacted here, before the report is rendered.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use super::blame::ChangeExplainer;
use super::ownership;
use super::ownership::{
    describe_adoption, describe_destroyed_data, describe_foreign_hosts, describe_kept_orphans,
};
use super::redacted_fields::redact_field;
use super::snapshot::{FetchedContents, PlanSnapshot};
use crate::component::postgres::systems::SystemCompatibility;
use crate::component::registry::sections::fault_tolerance;
use crate::plan::{Assessment, ChangeCause, ForeignStatus, change_cause};
use crate::playbook::expand::experimental_programs;
use crate::playbook::resource::{Block, Change, FieldChange, Kind, ServiceAction, is_sensitive_field};
use crate::report::diff;
use crate::report::plan::{
    ActionKind, DeferredHost, PlanReport, PlannedAction, SelectionSummary, UnselectedChange,
};
use crate::secrets::redact::redact_text;
use crate::workspace::Workspace;

/// Builds the report for a plan from the workspace and the observed state of the hosts.
#[derive(Debug)]
pub(crate) struct PlanReportBuilder<'a> {
    workspace: &'a Workspace,
    snapshot: &'a PlanSnapshot,
    explainer: ChangeExplainer<'a>,
    verbose: bool,
}

impl<'a> PlanReportBuilder<'a> {
    pub(crate) fn new(workspace: &'a Workspace, snapshot: &'a PlanSnapshot, verbose: bool) -> Self {
        Self { workspace, snapshot, explainer: ChangeExplainer::new(workspace, &snapshot.observed), verbose }
    }

    pub(crate) fn report(&self, elapsed: Duration) -> PlanReport {
        let systems = SystemCompatibility::new(self.workspace, &self.snapshot.observed).warnings();
        let remarks = self.workspace.custom_playbook_notes().into_iter().chain(systems);
        let remarks = remarks
            .chain(describe_kept_orphans(&self.snapshot.plan))
            .chain(describe_foreign_hosts(self.workspace.name(), &self.snapshot.observed));
        let overrides = ownership::unmanaged_overrides(&self.workspace.resources, &self.snapshot.observed)
            .into_iter()
            .map(|(index, _, path)| {
                format!(
                    "{}: overridden by {path}, which hacluster does not manage: {}",
                    self.workspace.resources[index].id,
                    ownership::override_advice(&path)
                )
            });
        let remarks = remarks.chain(overrides).chain(self.workspace.unsaved_secrets_note());
        let lost = describe_destroyed_data(self.snapshot.selected_changes())
            .into_iter()
            .map(|data| format!("permanently deleted: {data}"));
        PlanReport {
            cluster: self.workspace.name().to_owned(),
            actions: self.snapshot.selected_changes().map(|assessment| self.action(assessment)).collect(),
            components: self.workspace.components(|_| true),
            effects: self.snapshot.effects.iter().cloned().chain(lost).collect(),
            remarks: remarks.chain(self.experimental_note()).collect(),
            domains: fault_tolerance(&self.workspace.inventory, Vec::new()).domains,
            selection: self.selection(),
            deferred: self.deferred(),
            hosts: self.reachable_hosts(),
            refusals: self.refusals(),
            seconds: elapsed.as_secs_f64(),
        }
    }

    /// Returns one remark for all experimental components that the plan changes.
    fn experimental_note(&self) -> Option<String> {
        let Workspace { playbooks, resources, renderer, .. } = self.workspace;
        let changed: Vec<_> =
            self.snapshot.selected_changes().map(|change| &resources[change.index]).collect();
        // Expansion has already reported an invalid condition.
        let names = experimental_programs(playbooks, &changed, renderer).ok()?.join(", ");
        (!names.is_empty()).then(|| format!("experimental, because no test runs a current release: {names}"))
    }

    /// Returns all reasons why `apply` would refuse the plan. `apply` itself stops at the first kind of
    /// refusal that it finds.
    fn refusals(&self) -> Vec<String> {
        let foreign = ownership::check_no_conflicts(self.snapshot.selected_changes())
            .err()
            .map(|failure| failure.message);
        foreign.into_iter().chain(self.snapshot.refusals.iter().cloned()).collect()
    }

    /// Returns the selection flags and the steps that they defer, or `None` if the whole plan is
    /// selected.
    fn selection(&self) -> Option<SelectionSummary> {
        let to_waiting = |(index, why): (&usize, &String)| UnselectedChange {
            id: self.workspace.resources[*index].id.to_string(),
            why: why.clone(),
        };
        let flags = Some(self.snapshot.selection_text.clone()).filter(|words| !words.is_empty());
        flags.map(|words| SelectionSummary {
            description: words,
            unselected: self.snapshot.left_out.iter().map(to_waiting).collect(),
        })
    }

    /// Returns the reachable hosts in inventory order.
    fn reachable_hosts(&self) -> Vec<String> {
        let names = self.workspace.hosts.iter().map(|host| &host.name);
        names.filter(|name| self.snapshot.observed.facts.contains_key(*name)).cloned().collect()
    }

    fn action(&self, assessment: &Assessment) -> PlannedAction {
        let resource = &self.workspace.resources[assessment.index];
        let sign = change_sign(assessment);
        let text = assessment.kind.path_and_content().map(|(_, text)| text.expose());
        let fields = assessment.change.fields().iter();
        PlannedAction {
            id: assessment.id.to_string(),
            host: assessment.host.to_string(),
            label: assessment.id.split_once('/').map_or("", |(_, label)| label).to_owned(),
            playbook: resource.playbook.to_string(),
            sign,
            reason: self.reason(assessment, sign),
            fields: fields
                .filter(|field| field.name != "content")
                .map(|field| self.redacted_field(field))
                .collect(),
            lines: text.filter(|_| sign == ActionKind::Add).map(|text| text.lines().count()),
            diff: self.diff(assessment, sign),
            is_built_in_script: sign == ActionKind::Change && self.is_built_in_script(assessment),
        }
    }

    /// Returns whether the resource is a script from a built-in playbook and template that has not been edited on
    /// its host. The diff of an edited script shows what `apply` will overwrite.
    fn is_built_in_script(&self, assessment: &Assessment) -> bool {
        let resource = &self.workspace.resources[assessment.index];
        let Kind::File(file) = &resource.kind else { return false };
        let Some((path, text)) = assessment.kind.path_and_content() else { return false };
        let is_script = text.expose().starts_with("#!")
            || Path::new(path)
                .extension()
                .is_some_and(|ending| ["py", "pl", "sh"].iter().any(|known| ending == *known));
        let is_overridden = |name: &str| self.workspace.renderer.overrides().any(|(other, _)| other == name);
        is_script
            && resource.location.source.is_built_in
            && file.template.as_deref().is_some_and(|name| !is_overridden(name))
            && change_cause(assessment, self.snapshot.observed.ledger(&assessment.host))
                == ChangeCause::Pending
    }

    /// Returns the field as it is displayed. A password is replaced by a description, so that its
    /// hash is never shown.
    fn redacted_field(&self, field: &FieldChange) -> FieldChange {
        if !is_sensitive_field(&field.name) {
            return redact_field(&self.workspace.mask, field);
        }
        let from = if field.from.is_empty() { "" } else { "a different value" };
        FieldChange {
            name: field.name.clone(),
            from: from.to_owned(),
            to: "the value in the secrets file".to_owned(),
        }
    }

    fn reason(&self, assessment: &Assessment, sign: ActionKind) -> String {
        if let Change::Forget(why) = &assessment.change {
            return why.clone();
        }
        if let Some(why) = assessment.change.blocked_reason() {
            return why.to_owned();
        }
        if let Some(pending_restart) =
            assessment.pending_action().filter(|_| matches!(sign, ActionKind::Restart | ActionKind::Reload))
        {
            return pending_restart.after.map_or_else(
                || {
                    let reason = pending_restart.reason.map(|reason| reason.to_string());
                    reason.unwrap_or_else(|| "the configuration changed after the service started".to_owned())
                },
                |from| format!("because {} changes", from.split_once('/').map_or(from, |(_, label)| label)),
            );
        }
        if assessment.foreign != ForeignStatus::NotForeign {
            return describe_adoption(
                assessment,
                content_diff(self.workspace, &self.snapshot.contents, assessment),
            );
        }
        self.explainer.reason(assessment, self.snapshot.observed.ledger(&assessment.host))
    }

    fn diff(&self, assessment: &Assessment, sign: ActionKind) -> Option<String> {
        match assessment.kind.path_and_content() {
            Some((_, new)) if sign == ActionKind::Add => {
                self.verbose.then(|| diff::added(&redact_text(&self.workspace.masked(new.expose()))))
            }
            _ => content_diff(self.workspace, &self.snapshot.contents, assessment),
        }
    }

    fn deferred(&self) -> Vec<DeferredHost> {
        let mut by_host: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        let unreachable = &self.snapshot.observed.unreachable;
        for host in unreachable.keys() {
            by_host.insert(host, Vec::new());
        }
        for id in self.snapshot.plan.deferred.keys() {
            let resource = self.workspace.resources.iter().find(|resource| &resource.id == id);
            let host = resource.and_then(|r| r.hosts.iter().find(|host| unreachable.contains_key(*host)));
            if let Some(steps) = host.and_then(|host| by_host.get_mut(host.as_str())) {
                steps.push(id.clone());
            }
        }
        let deferred = |(host, steps): (&str, Vec<String>)| {
            let cause = unreachable.get(host)?;
            Some(DeferredHost { host: host.to_owned(), kind: cause.kind, why: cause.why.clone(), steps })
        };
        by_host.into_iter().filter_map(deferred).collect()
    }
}

/// Returns the redacted diff of a resource, or `None` if its current content was not fetched or the
/// new content cannot be rendered yet.
pub(crate) fn content_diff(
    workspace: &Workspace,
    contents: &FetchedContents,
    assessment: &Assessment,
) -> Option<String> {
    let Some((path, new)) = assessment.kind.path_and_content().map(|(path, text)| (path, text.expose()))
    else {
        return dry_run_diff(workspace, contents, assessment);
    };
    let masked = workspace.masked(new);
    let old = contents.get(&(assessment.host.to_string(), path.to_owned()))?;
    let lines =
        matches!(assessment.kind, Kind::Block(_)).then(|| Block::managed_lines(old).unwrap_or_default());
    let old = lines.as_ref().unwrap_or(old);
    let old = diff::redact_old_secrets(&workspace.masked(old), new, &masked);
    Some(diff::describe_changes(path, &redact_text(&old), &redact_text(&masked)))
}

/// Returns the redacted diff of a resource that is not a file, from the output of its dry run.
fn dry_run_diff(
    workspace: &Workspace,
    contents: &FetchedContents,
    assessment: &Assessment,
) -> Option<String> {
    let kind = assessment.kind.manage();
    let output = contents.get(&(assessment.host.to_string(), kind.diff_query()?.0))?;
    let mut lines = Vec::new();
    for part in kind.parse_diff_parts(output) {
        lines.push(workspace.masked(&part.title));
        lines.extend(part.fields.iter().map(|field| field_diff(workspace, field)));
    }
    (!lines.is_empty()).then(|| diff::shorten(&lines.join("\n")))
}

/// Returns the redacted diff of one field of an object.
pub(crate) fn field_diff(workspace: &Workspace, FieldChange { name, from, to }: &FieldChange) -> String {
    let new = workspace.masked(to);
    let old = diff::redact_old_secrets(&workspace.masked(from), to, &new);
    if old.contains('\n') || new.contains('\n') {
        return format!("{name}:\n{}", diff::unified(&redact_text(&old), &redact_text(&new)));
    }
    let lines = [('-', old), ('+', new)].into_iter().filter(|(_, value)| !value.is_empty());
    let lines: Vec<String> =
        lines.map(|(sign, value)| redact_text(&format!("{sign}{name}: {value}"))).collect();
    lines.join("\n")
}

fn change_sign(assessment: &Assessment) -> ActionKind {
    let changes = |name: &str| assessment.change.new_value(name).is_some();
    match &assessment.change {
        _ if assessment.foreign == ForeignStatus::Conflict => ActionKind::InTheWay,
        Change::Create(_) if changes("replaces") => ActionKind::Replace,
        Change::Create(_) => ActionKind::Add,
        Change::Update(_) if changes("type") => ActionKind::Replace,
        Change::Update(_) if changes("removes") => ActionKind::Remove,
        Change::Update(fields) => match assessment.pending_action().map(|pending| pending.action) {
            Some(ServiceAction::Restart) if fields.len() == 1 => ActionKind::Restart,
            Some(ServiceAction::Reload) if fields.len() == 1 => ActionKind::Reload,
            _ => ActionKind::Change,
        },
        Change::Remove => ActionKind::Remove,
        Change::Forget(_) => ActionKind::Forget,
        Change::Late(_) => ActionKind::Later,
        Change::Refused(_) => ActionKind::Refused,
        Change::Unreadable(_) | Change::None => ActionKind::Unreadable,
    }
}
