//! Computes the difference between the desired and the actual state of a resource.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::facts::Fact;

/// Field values, sorted by name. Secret content appears only as a hash.
pub type Fields = BTreeMap<String, String>;

/// Returns whether a field holds the hash of confidential data. Output shows only that such a field
/// differs, and the ledger stores a keyed hash of it.
pub fn is_sensitive_field(name: &str) -> bool {
    matches!(name, "content" | "password")
}

/// Builds fields from pairs of a name and a value.
pub(crate) fn fields<const N: usize>(pairs: [(&str, &str); N]) -> Fields {
    pairs.into_iter().map(|(k, v)| (k.to_owned(), v.to_owned())).collect()
}

/// The observed state of a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ActualState {
    Absent,
    Fields(Fields),
    Unreadable(String),
    /// The state cannot be known until another step has run.
    Deferred(String),
}

impl ActualState {
    /// Returns the state of the object `name` among the probed `facts`. `read` describes an object that exists.
    pub(super) fn of<T>(
        facts: &BTreeMap<String, Fact<T>>,
        name: &str,
        read: impl FnOnce(&T) -> Self,
    ) -> Self {
        match facts.get(name) {
            None => Self::Unreadable(format!("{name} was not probed")),
            Some(Fact::Unreadable(why)) => Self::Unreadable(why.clone()),
            Some(Fact::Absent) => Self::Absent,
            Some(Fact::Present(found)) => read(found),
        }
    }
}

/// A field whose value changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldChange {
    pub name: String,
    pub from: String,
    pub to: String,
}

impl FieldChange {
    /// Creates a change for a field that has no previous value.
    pub(crate) fn new(name: impl Into<String>, to: impl Into<String>) -> Self {
        Self { name: name.into(), from: String::new(), to: to.into() }
    }
}

/// One object within a resource as a diff shows it: a title line and the fields that differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiffPart {
    pub title: String,
    pub fields: Vec<FieldChange>,
}

/// The action that one resource requires.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    None,
    Create(Vec<FieldChange>),
    Update(Vec<FieldChange>),
    Remove,
    /// The resource stays on the host, but hacluster stops managing it.
    Forget(String),
    /// The change is not known yet. The resource is probed again after the steps that it depends on
    /// finish.
    Late(String),
    Unreadable(String),
    /// The change is refused because it would be harmful now. The text gives the reason.
    Refused(String),
}

impl Change {
    pub fn is_none(&self) -> bool {
        matches!(self, Self::None)
    }

    /// Returns whether the host needs, or may need, to be changed.
    pub fn needs_work(&self) -> bool {
        !matches!(self, Self::None | Self::Forget(_))
    }

    /// Returns the reason why the change cannot be made now, if there is one.
    pub fn blocked_reason(&self) -> Option<&str> {
        match self {
            Self::Late(why) | Self::Unreadable(why) | Self::Refused(why) => Some(why),
            _ => None,
        }
    }

    /// Returns the new value of the field `name`, if that field changes.
    pub fn new_value(&self, name: &str) -> Option<&str> {
        let (Self::Create(fields) | Self::Update(fields)) = self else { return None };
        fields.iter().find(|f| f.name == name).map(|f| f.to.as_str())
    }

    pub fn fields(&self) -> &[FieldChange] {
        match self {
            Self::Create(fields) | Self::Update(fields) => fields,
            _ => &[],
        }
    }
}

/// Compares fields like `compare`, but also reports fields that exist and are not desired, as
/// changes to an empty value.
pub(crate) fn compare_exact(mut want: Fields, have: ActualState) -> Change {
    if let ActualState::Fields(have) = &have {
        for name in have.keys() {
            want.entry(name.clone()).or_default();
        }
    }
    compare(Some(want), have)
}

/// Compares each desired field with its actual value, which counts as empty if it is missing.
/// Fields that are not in `want` are ignored.
pub(crate) fn compare(want: Option<Fields>, have: ActualState) -> Change {
    let have = match have {
        ActualState::Unreadable(why) => return Change::Unreadable(why),
        ActualState::Deferred(why) => return Change::Late(why),
        ActualState::Absent => None,
        ActualState::Fields(fields) => Some(fields),
    };
    match (want, have) {
        (None, None) => Change::None,
        (None, Some(_)) => Change::Remove,
        (Some(want), None) => {
            Change::Create(want.into_iter().map(|(name, to)| FieldChange::new(name, to)).collect())
        }
        (Some(want), Some(mut have)) => {
            let changed: Vec<FieldChange> = want
                .into_iter()
                .map(|(name, to)| FieldChange { from: have.remove(&name).unwrap_or_default(), name, to })
                .filter(|f| f.from != f.to)
                .collect();
            if changed.is_empty() { Change::None } else { Change::Update(changed) }
        }
    }
}
