//! The data of a plan report, and its JSON output.

use serde::Serialize;
use serde_json::{Value, json};

use super::domain_loss::DomainLoss;
use crate::plan::graph::ComponentSummary;
use crate::plan::{FIRST_APPLY_REASON, UnreachableKind};
use crate::playbook::resource::FieldChange;

/// The kind of action that a plan performs on one resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ActionKind {
    Add,
    Change,
    Replace,
    Remove,
    /// The resource remains on its host, but hacluster stops managing it.
    Forget,
    /// The change would overwrite an object that hacluster does not manage.
    #[serde(rename = "conflict")]
    InTheWay,
    /// A unit performs its pending restart.
    Restart,
    Reload,
    /// The change is known only after the steps that it depends on have been applied.
    #[serde(rename = "known_after_apply")]
    Later,
    Unreadable,
    /// The change is refused because it would currently be harmful.
    Refused,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PlannedAction {
    pub id: String,
    pub host: String,
    /// The resource's kind and name, which is its id without the host.
    pub label: String,
    pub playbook: String,
    #[serde(rename = "action_type")]
    pub sign: ActionKind,
    pub reason: String,
    /// The fields that change. They never contain a secret or a file's content.
    pub fields: Vec<FieldChange>,
    /// The number of lines of a new file.
    pub lines: Option<usize>,
    /// The diff of a file's content, with secrets masked.
    pub diff: Option<String>,
    /// Whether the action updates one of hacluster's own scripts, whose diff the text shows only on request.
    #[serde(skip)]
    pub is_built_in_script: bool,
}

impl PlannedAction {
    /// Returns whether the only reason for the action is that it has never been applied to its
    /// host.
    pub(super) fn is_first_apply(&self) -> bool {
        self.reason == FIRST_APPLY_REASON
    }

    /// Returns whether the action runs once for the whole cluster, on one of its hosts.
    pub(super) fn is_run_once(&self) -> bool {
        self.id.starts_with("cluster/")
    }
}

/// An unreachable host and the steps that are deferred because of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DeferredHost {
    pub host: String,
    #[serde(rename = "cause")]
    pub kind: UnreachableKind,
    #[serde(rename = "message")]
    pub why: String,
    pub steps: Vec<String>,
}

/// A change that was not selected, with the reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnselectedChange {
    pub id: String,
    #[serde(rename = "message")]
    pub why: String,
}

/// The scope of a run that covers only part of the plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SelectionSummary {
    /// The selection as it was given on the command line.
    pub description: String,
    pub unselected: Vec<UnselectedChange>,
}

#[derive(Debug, Clone, Default)]
pub struct PlanReport {
    pub cluster: String,
    /// The actions in execution order.
    pub actions: Vec<PlannedAction>,
    /// All playbooks in dependency order.
    pub components: Vec<ComponentSummary>,
    pub effects: Vec<String>,
    /// Important notes for the reader, one sentence each.
    pub remarks: Vec<String>,
    /// The impact of losing each failure domain on the quorums, once the plan is applied.
    pub domains: Vec<DomainLoss>,
    pub selection: Option<SelectionSummary>,
    pub deferred: Vec<DeferredHost>,
    /// The names of the reachable hosts.
    pub hosts: Vec<String>,
    /// The reasons why `apply` would currently refuse the whole plan, one sentence each.
    pub refusals: Vec<String>,
    pub seconds: f64,
}

impl PlanReport {
    /// Returns one JSON line for each item of the report, followed by the summary.
    pub fn json(&self) -> Vec<Value> {
        let actions = self.actions.iter().map(|a| tagged_json("planned_change", a));
        let deferred = self.deferred.iter().map(|d| tagged_json("deferred", d));
        let unselected =
            self.selection.iter().flat_map(|s| &s.unselected).map(|w| tagged_json("not_selected", w));
        let effects = self.effects.iter().map(|text| json!({ "type": "effect", "text": text }));
        let remarks = self.remarks.iter().map(|text| json!({ "type": "remark", "text": text }));
        let [add, change, remove, later, forget] = count_actions(&self.actions);
        let left_out = self.selection.as_ref().map_or(0, |selection| selection.unselected.len());
        let summary = json!({
            "type": "plan_summary",
            "selected": self.actions.len(), "not_selected": left_out,
            "cluster": self.cluster,
            "add": add, "change": change, "remove": remove, "known_after_apply": later, "forget": forget,
            "hosts": self.hosts,
            "unreachable": self.deferred.iter().map(|d| &d.host).collect::<Vec<_>>(),
            "refused": self.refusals,
            "seconds": self.seconds,
        });
        let changes = remarks.chain(actions).chain(deferred).chain(unselected).chain(effects);
        changes.chain(self.domains.iter().map(DomainLoss::json)).chain([summary]).collect()
    }
}

/// Counts the actions of each kind, in this order: add, change, remove, known only later, and forget.
pub(super) fn count_actions<'a>(actions: impl IntoIterator<Item = &'a PlannedAction>) -> [usize; 5] {
    let mut counts = [0; 5];
    for action in actions {
        let slot = match action.sign {
            ActionKind::Add | ActionKind::Replace => 0,
            ActionKind::Change
            | ActionKind::Restart
            | ActionKind::Reload
            | ActionKind::Unreadable
            | ActionKind::Refused
            | ActionKind::InTheWay => 1,
            ActionKind::Remove => 2,
            ActionKind::Later => 3,
            ActionKind::Forget => 4,
        };
        counts[slot] += 1;
    }
    counts
}

/// Serializes `value` and adds a `type` field with the value `kind`. Serializing the report types
/// cannot fail.
pub(crate) fn tagged_json<T: Serialize>(kind: &str, value: &T) -> Value {
    let mut value = serde_json::to_value(value).unwrap_or_default();
    if let Some(map) = value.as_object_mut() {
        map.insert("type".to_owned(), kind.into());
    }
    value
}
