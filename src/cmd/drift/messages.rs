//! Builds the phrases with which `drift-check` describes the differences of one resource.

use crate::pipeline::redacted_fields::redact_field;
use crate::plan::ledger::Ledger;
use crate::plan::{Assessment, drifted_fields};
use crate::playbook::resource::{
    Change, EFFECTIVE_SETTINGS_FIELD, FILES_READ_FIELD, FieldChange, Fields, Kind, PendingAction,
    describe_differences, is_runtime_field, is_sensitive_field,
};
use crate::report::stored_terms::Terms;
use crate::secrets::redact::redact_text;
use crate::workspace::Workspace;

/// Describes how the resource on the host differs from the last apply.
pub(crate) fn describe_drift(
    workspace: &Workspace,
    assessment: &Assessment,
    ledger: Option<&Ledger>,
    terms: Terms,
) -> Vec<String> {
    match &assessment.change {
        Change::Create(_) if assessment.have.is_none() => return vec!["is missing".to_owned()],
        Change::Remove => return vec!["exists again after it was removed".to_owned()],
        Change::Refused(why) => return vec![redact_text(&workspace.masked(why))],
        _ => {}
    }
    let describe_field = |field: &FieldChange| match (field.name.as_str(), field.to.as_str()) {
        ("content", _) => "content was modified".to_owned(),
        ("password", to) if !to.is_empty() => "password was changed".to_owned(),
        (name, "") => format!("{name} is missing"),
        (name, to) => format!("{name} is {to}, but was applied as {}", field.from),
    };
    let drifted_fields = ledger.map_or_default(|ledger| drifted_fields(assessment, ledger));
    // Also report the fields that exist on the host but that hacluster never set.
    let last = ledger.and_then(|ledger| ledger.resources.get(&*assessment.id));
    let was_applied = |field: &&FieldChange| last.is_some_and(|last| last.contains_key(&field.name));
    let added = assessment.change.fields().iter().filter(|field| field.to.is_empty() && !was_applied(field));
    let added = added.map(|field| terms.field(redact_field(&workspace.mask, field)));
    let added = added.map(|field| format!("{} is {}, which hacluster did not set", field.name, field.from));
    let live =
        assessment.have.iter().flat_map(|have| describe_runtime_drift(workspace, have, &assessment.kind));
    let is_static = |field: &&FieldChange| !is_runtime_field(field);
    drifted_fields
        .iter()
        .filter(is_static)
        .map(|field| describe_field(&terms.field(redact_field(&workspace.mask, field))))
        .chain(live)
        .chain(added)
        .collect()
}

/// Describes what an apply would do to the resource.
pub(crate) fn describe_pending(workspace: &Workspace, assessment: &Assessment, terms: Terms) -> Vec<String> {
    let describe_field = |field: &FieldChange| match field.name.as_str() {
        FILES_READ_FIELD => format!("{FILES_READ_FIELD} {}", field.from),
        EFFECTIVE_SETTINGS_FIELD => describe_differences(&field.from, &field.to).join("; "),
        name if is_sensitive_field(name) => format!("{name} would change"),
        _ => {
            let FieldChange { name, to, .. } = terms.field(field.clone());
            format!("{name} would change to {to}")
        }
    };
    match &assessment.change {
        Change::Update(fields) => {
            let is_implied_restart =
                |field: &&FieldChange| fields.len() > 1 && PendingAction::of(field).is_some();
            fields
                .iter()
                .filter(|field| !is_implied_restart(field))
                .map(|field| describe_field(&redact_field(&workspace.mask, field)))
                .collect()
        }
        Change::Remove => vec!["would be removed".to_owned()],
        Change::Forget(why) => vec![format!("would no longer be managed: {why}")],
        Change::Refused(why) => {
            vec![format!("cannot be applied now: {}", redact_text(&workspace.masked(why)))]
        }
        _ => vec!["would be added".to_owned()],
    }
}

/// Describes how a running unit differs from its desired state.
fn describe_runtime_drift(workspace: &Workspace, have: &Fields, kind: &Kind) -> Vec<String> {
    let want = kind.manage().desired_state().unwrap_or_default();
    let differs = |(name, from): (&String, &String)| {
        let to = want.get(name).filter(|to| *to != from)?;
        let field = FieldChange { name: name.clone(), from: from.clone(), to: to.clone() };
        let FieldChange { from, to, .. } = redact_field(&workspace.mask, &field);
        match name.as_str() {
            EFFECTIVE_SETTINGS_FIELD => Some(describe_differences(&from, &to)),
            FILES_READ_FIELD => Some(vec![format!("{FILES_READ_FIELD} {from}")]),
            _ => None,
        }
    };
    have.iter().filter_map(differs).flatten().collect()
}
