//! Classifies what a step did to its resource, in the same categories as the plan.

use serde::Serialize;

use crate::plan::Assessment;
use crate::playbook::resource::{Change, Kind, is_sensitive_field};

/// The action that a step performs on its resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StepAction {
    Added,
    /// An existing object was renamed or deleted to make room for the resource.
    Replaced,
    Changed,
    Removed,
    /// A password was changed.
    Rotated,
    /// A certificate was reissued.
    Renewed,
}

impl StepAction {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Replaced => "replaced",
            Self::Changed => "changed",
            Self::Removed => "removed",
            Self::Rotated => "rotated",
            Self::Renewed => "renewed",
        }
    }

    /// Returns the action for an assessment, or `None` if there is no change that can be applied.
    pub(super) fn from_assessment(assessment: &Assessment) -> Option<Self> {
        let changes = |name: &str| assessment.change.new_value(name).is_some();
        match &assessment.change {
            Change::Create(_) if changes("replaces") => Some(Self::Replaced),
            Change::Create(_) => Some(Self::Added),
            Change::Update(_) if changes("type") => Some(Self::Replaced),
            Change::Update(_) if changes("removes") => Some(Self::Removed),
            Change::Update(_) if matches!(assessment.kind, Kind::Certificate(_)) => Some(Self::Renewed),
            Change::Update(fields)
                if fields.iter().all(|field| is_sensitive_field(&field.name) && field.name != "content") =>
            {
                Some(Self::Rotated)
            }
            Change::Update(_) => Some(Self::Changed),
            Change::Remove => Some(Self::Removed),
            Change::Forget(_)
            | Change::Late(_)
            | Change::Unreadable(_)
            | Change::Refused(_)
            | Change::None => None,
        }
    }

    /// Returns the action's index in the plan's counts: 0 for added, 1 for changed and 2 for
    /// removed.
    pub fn count_index(self) -> usize {
        match self {
            Self::Added | Self::Replaced => 0,
            Self::Changed | Self::Rotated | Self::Renewed => 1,
            Self::Removed => 2,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::playbook::resource::FieldChange;

    fn assessment(kind: &Kind, change: Change) -> Assessment {
        Assessment::new(0, "n1/x:y".into(), "n1", kind.clone(), change)
    }

    #[test]
    fn changes_map_to_action_names_and_counts() {
        let group = Kind::Group(serde_json::from_value(json!({ "name": "g" })).unwrap());
        let certificate = json!({ "cert": "/c", "key": "/k", "names": ["n1"], "usages": ["server"] });
        let certificate = Kind::Certificate(serde_json::from_value(certificate).unwrap());
        let fields = |names: &[&str]| -> Vec<FieldChange> {
            let field = |name: &&str| FieldChange {
                name: (*name).to_owned(),
                from: "a".to_owned(),
                to: "b".to_owned(),
            };
            names.iter().map(field).collect()
        };
        let (create, update) =
            (|names: &[&str]| Change::Create(fields(names)), |names: &[&str]| Change::Update(fields(names)));
        let why = String::new;
        // Each case is a resource, a change, and the expected action name and count index.
        for (kind, change, expected) in [
            (&group, create(&["exists"]), Some(("added", 0))),
            (&group, create(&["exists", "replaces"]), Some(("replaced", 0))),
            (&group, update(&["type", "mode"]), Some(("replaced", 0))),
            (&group, update(&["mode"]), Some(("changed", 1))),
            (&group, update(&["content"]), Some(("changed", 1))),
            (&group, update(&["password"]), Some(("rotated", 1))),
            (&group, update(&["password", "mode"]), Some(("changed", 1))),
            (&certificate, update(&["days"]), Some(("renewed", 1))),
            (&certificate, create(&["names"]), Some(("added", 0))),
            (&group, update(&["removes"]), Some(("removed", 2))),
            (&group, Change::Remove, Some(("removed", 2))),
            (&group, Change::Forget(why()), None),
            (&group, Change::Late(why()), None),
            (&group, Change::Unreadable(why()), None),
            (&group, Change::Refused(why()), None),
            (&group, Change::None, None),
        ] {
            let action = StepAction::from_assessment(&assessment(kind, change.clone()));
            assert_eq!(action.map(|deed| (deed.as_str(), deed.count_index())), expected, "{change:?}");
        }
    }
}
