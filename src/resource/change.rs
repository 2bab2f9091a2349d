//! Computes the difference between the desired and the actual state of a resource.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Field values, sorted by name. Secret content appears only as a hash.
pub type Fields = BTreeMap<String, String>;

/// Returns whether a field holds the hash of confidential data. Output shows only that such a field
/// differs, and the ledger stores a keyed hash of it.
pub fn sealed(name: &str) -> bool {
    matches!(name, "content" | "password")
}

/// Formats the field value for a pending restart or reload, with the reason if it is known.
pub(crate) fn owes(word: &str, why: Option<&str>) -> String {
    why.map_or_else(|| format!("owes a {word}"), |why| format!("owes a {word}: {why}"))
}

/// Returns the action, `restart` or `reload`, from a value that `format_pending_action` produced.
pub fn owed(value: &str) -> Option<&str> {
    let owed = value.strip_prefix("owes a ")?;
    Some(owed.split_once(':').map_or(owed, |(word, _)| word))
}

/// Returns the reason from a value that `format_pending_action` produced, if it has one.
pub fn owed_for(value: &str) -> Option<&str> {
    value.strip_prefix("owes a ")?.split_once(": ").map(|(_, why)| why)
}

/// Builds fields from pairs of a name and a value.
pub(crate) fn fields<const N: usize>(pairs: [(&str, &str); N]) -> Fields {
    pairs.into_iter().map(|(k, v)| (k.to_owned(), v.to_owned())).collect()
}

/// The observed state of a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Have {
    Absent,
    Fields(Fields),
    Unreadable(String),
    /// The state cannot be known until another step has run.
    Late(String),
}

/// A field whose value changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Field {
    pub name: String,
    pub from: String,
    pub to: String,
}

impl Field {
    /// Creates a change for a field that has no previous value.
    pub(crate) fn new(name: impl Into<String>, to: impl Into<String>) -> Self {
        Self { name: name.into(), from: String::new(), to: to.into() }
    }
}

/// One object within a resource as a diff shows it: a title line and the fields that differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub title: String,
    pub fields: Vec<Field>,
}

/// The action that one resource requires.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    None,
    Create(Vec<Field>),
    Update(Vec<Field>),
    Remove,
    /// The resource stays on the host, but hacluster stops managing it.
    Forget(String),
    /// The change is not known yet. The resource is probed again after its predecessors finish.
    Late(String),
    Unreadable(String),
    /// The change would be harmful now, for the given reason.
    Refused(String),
}

impl Change {
    pub fn is_none(&self) -> bool {
        matches!(self, Self::None)
    }

    /// Returns whether the host needs, or may need, to be changed.
    pub fn is_work(&self) -> bool {
        !matches!(self, Self::None | Self::Forget(_))
    }

    /// Returns the reason why the change cannot be made now, if there is one.
    pub fn held(&self) -> Option<&str> {
        match self {
            Self::Late(why) | Self::Unreadable(why) | Self::Refused(why) => Some(why),
            _ => None,
        }
    }

    /// Returns the new value of the field `name`, if that field changes.
    pub fn to(&self, name: &str) -> Option<&str> {
        let (Self::Create(fields) | Self::Update(fields)) = self else { return None };
        fields.iter().find(|f| f.name == name).map(|f| f.to.as_str())
    }

    pub fn fields(&self) -> &[Field] {
        match self {
            Self::Create(fields) | Self::Update(fields) => fields,
            _ => &[],
        }
    }
}

/// Compares fields like `compare`, but also reports fields that exist and are not desired, as
/// changes to an empty value.
pub(crate) fn compare_all(mut want: Fields, have: Have) -> Change {
    if let Have::Fields(have) = &have {
        for name in have.keys() {
            want.entry(name.clone()).or_default();
        }
    }
    compare(Some(want), have)
}

/// Compares each desired field with its actual value, which counts as empty if it is missing.
/// Fields that are not in `want` are ignored.
pub(crate) fn compare(want: Option<Fields>, have: Have) -> Change {
    let have = match have {
        Have::Unreadable(why) => return Change::Unreadable(why),
        Have::Late(why) => return Change::Late(why),
        Have::Absent => None,
        Have::Fields(fields) => Some(fields),
    };
    match (want, have) {
        (None, None) => Change::None,
        (None, Some(_)) => Change::Remove,
        (Some(want), None) => {
            Change::Create(want.into_iter().map(|(name, to)| Field::new(name, to)).collect())
        }
        (Some(want), Some(mut have)) => {
            let changed: Vec<Field> = want
                .into_iter()
                .map(|(name, to)| Field { from: have.remove(&name).unwrap_or_default(), name, to })
                .filter(|f| f.from != f.to)
                .collect();
            if changed.is_empty() { Change::None } else { Change::Update(changed) }
        }
    }
}
